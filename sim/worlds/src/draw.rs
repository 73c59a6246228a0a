//! Random choices, and the values of TOML that are made of them.

use tribunal_engine::rng::Rng;

/// A table with these keys, in this order.
macro_rules! table {
    ($($key:expr => $value:expr),* $(,)?) => {
        toml::Table::from_iter([$(($key.to_string(), toml::Value::from($value))),*])
    };
}

/// A sequence of choices.
pub(crate) struct Draw(Rng);

impl Draw {
    pub(crate) fn of(number: u64) -> Draw {
        Draw(Rng::from_seed(number).fork("world"))
    }

    /// The choices of one part of a world. They do not shift when another part makes more or fewer.
    pub(crate) fn part(&self, label: &str) -> Draw {
        Draw(self.0.fork(label))
    }

    /// Both ends are included.
    pub(crate) fn between(&mut self, low: u32, high: u32) -> u32 {
        u32::try_from(self.0.between(low.into(), high.max(low).into())).unwrap_or(high)
    }

    pub(crate) fn percent(&mut self, share: u32) -> bool {
        self.between(1, 100) <= share
    }

    fn index(&mut self, count: usize) -> usize {
        self.0.below(count as u64) as usize
    }

    /// There must be at least one.
    pub(crate) fn one<T: Clone>(&mut self, options: &[T]) -> T {
        options[self.index(options.len())].clone()
    }

    /// There must be at least one with a weight.
    pub(crate) fn weighted<T: Clone>(&mut self, options: &[(usize, T)]) -> T {
        let all: Vec<&T> = options.iter().flat_map(|(weight, it)| std::iter::repeat_n(it, *weight)).collect();
        self.one(&all).clone()
    }

    /// Each with this chance.
    pub(crate) fn each<T: Clone>(&mut self, share: u32, options: &[T]) -> Vec<T> {
        options.iter().filter(|_| self.percent(share)).cloned().collect()
    }

    /// The same, but at least one.
    pub(crate) fn some<T: Clone>(&mut self, share: u32, options: &[T]) -> Vec<T> {
        let some = self.each(share, options);
        if some.is_empty() { vec![self.one(options)] } else { some }
    }

    pub(crate) fn shuffle<T>(&mut self, items: &mut [T]) {
        for end in (1..items.len()).rev() {
            items.swap(end, self.index(end + 1));
        }
    }
}

/// Milliseconds as a duration of a scenario.
pub(crate) fn millis(time: u32) -> String {
    if time.is_multiple_of(1000) { format!("{}s", time / 1000) } else { format!("{time}ms") }
}

/// The same as a range.
pub(crate) fn range(low: u32, high: u32) -> String {
    format!("{}..{}", millis(low), millis(high))
}
