//! Revenue by country, exactly once: `cargo run --example revenue 127.0.0.1:9092 [SETTING=VALUE]...`. The example `shop` feeds it.

// The manual shows this program, and a reader's copy must compile without a warning.
#![deny(unused)]

use std::error::Error;

use serde::{Deserialize, Serialize};
use tribunal::client::{Kafka, block_on};
use tribunal::streams::{Application, Builder, Json, ProcessingGuarantee};

#[derive(Clone, Serialize, Deserialize)]
struct Order {
    cents: i64,
}

#[derive(Clone, Serialize, Deserialize)]
struct Customer {
    country: String,
}

fn revenue_by_country(builder: &Builder) {
    // Both topics have the customer as their key.
    let customers = builder.table::<String, Json<Customer>>("customers");
    builder
        .stream::<String, Json<Order>>("orders")
        .filter(|_, order| order.cents > 0)
        .join_table(&customers, |order, customer| (customer.0.country, order.cents))
        .map(|_, (country, cents)| (country, Json(cents)))
        .group_by_key()
        .reduce("revenue", |sum, cents| Json(*sum + *cents))
        .to_stream()
        .to("revenue-by-country");
}

fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let (servers, settings) = arguments.split_first().ok_or("which cluster? HOST:PORT[,HOST:PORT]")?;
    let settings: Option<Vec<_>> = settings.iter().map(|setting| setting.split_once('=')).collect();
    let application = Application::new("shop", revenue_by_country)
        .guarantee(ProcessingGuarantee::ExactlyOnce)
        .settings(&settings.ok_or("write settings as NAME=VALUE")?)?;
    let kafka = Kafka::connect(servers)?;
    block_on(application.run(&kafka)).map_err(|error| error.to_string().into())
}

#[cfg(test)]
mod tests {
    use tribunal::streams::TestDriver;

    use super::*;

    #[test]
    fn orders_add_up_by_country() -> Result<(), Box<dyn Error>> {
        let mut test = TestDriver::new(revenue_by_country)?;
        test.pipe("customers", "ada", Json(Customer { country: "FR".into() }), 0)?;
        test.pipe("orders", "ada", Json(Order { cents: 500 }), 1)?;
        test.pipe("orders", "ada", Json(Order { cents: 250 }), 2)?;
        let updates = test.read::<String, Json<i64>>("revenue-by-country")?;
        assert_eq!(updates.iter().map(|update| *update.value).collect::<Vec<_>>(), [500, 750]);
        Ok(())
    }

    #[test]
    fn revenue_survives_crashes_and_rebalances() {
        let customer = |n: i64| format!("customer-{}", n % 10);
        let country = |n: i64| ["FR", "JP", "US"][n as usize % 3].to_owned();
        tribunal::trial_of_topology(revenue_by_country)
            .input("customers", (0..10).map(|n| (customer(n), Json(Customer { country: country(n) }), 0)))
            .input("orders", (1..500).map(|n| (customer(n), Json(Order { cents: n }), n)))
            .guarantee(ProcessingGuarantee::ExactlyOnce)
            .seeds(1..=3)
            .expect_met();
    }
}
