//! Rates and averages beside those of Kafka's own classes.

use tribunal_engine::metrics::Sensor;
use tribunal_engine::time::Instant;

#[test]
fn a_sensor_agrees_with_kafkas_rate_and_avg_on_the_same_values() {
    let (mut sensor, mut readings) = (Sensor::default(), 0);
    for line in include_str!("../kafka/rates/recorded.txt").lines().filter(|line| !line.starts_with('#')) {
        let numbers: Vec<f64> = line.split(' ').skip(1).map(|word| word.parse().expect("a number")).collect();
        let at = |millis: f64| Instant::from_nanos(millis as u64 * 1_000_000);
        match numbers[..] {
            [] => sensor = Sensor::default(),
            [millis, value] => sensor.record(at(millis), value),
            [millis, rate, average] => {
                let (own_rate, own_average) = (sensor.meter(at(millis)).rate, sensor.average(at(millis)));
                assert!((own_rate - rate).abs() < 1e-9, "{line}: the rate is {own_rate}");
                assert_eq!(own_average, Some(average).filter(|average| !average.is_nan()), "{line}");
                readings += 1;
            }
            _ => panic!("{line}"),
        }
    }
    assert!(readings > 150);
}
