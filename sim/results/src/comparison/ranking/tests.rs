//! The rule, on examples and on generated figures.

use proptest::prelude::*;

use super::Priority::{Availability, Latency, Safety};
use super::{Column, Figure, Margin, PRIORITIES, Priority, Ranking, rank};

/// A column without a margin. Each variant has its median and its worst run.
fn column(priority: Priority, figures: &[(u64, u64)]) -> Column {
    let figures = figures.iter().map(|(median, worst)| Some(Figure { median: *median, worst: *worst }));
    Column { priority, margin: Margin { percent: 0, absolute: 0 }, figures: figures.collect() }
}

const GOOD: (u64, u64) = (0, 0);
const BAD: (u64, u64) = (9, 9);
/// Ties with both of them.
const WIDE: (u64, u64) = (0, 9);

#[test]
fn safety_ranks_above_availability_and_availability_above_latency() {
    for (higher, lower) in [(Safety, Availability), (Availability, Latency), (Safety, Latency)] {
        let columns = [column(lower, &[GOOD, BAD]), column(higher, &[BAD, GOOD])];
        assert_eq!(rank(2, &columns), Ranking::Best(vec![1]));
    }
}

#[test]
fn opposite_advantages_of_one_priority_are_a_trade_off_without_the_dominated_variant() {
    let columns = [
        column(Safety, &[GOOD, BAD, BAD]),
        column(Safety, &[BAD, GOOD, BAD]),
        column(Latency, &[BAD, BAD, GOOD]),
    ];
    assert_eq!(rank(3, &columns), Ranking::TradeOff(vec![0, 1]));
}

#[test]
fn a_difference_within_the_spread_or_the_margin_does_not_count() {
    assert_eq!(rank(2, &[column(Latency, &[(10, 20), (20, 40)])]), Ranking::Tie);
    let with = |percent, absolute| {
        let margin = Margin { percent, absolute };
        rank(2, &[Column { margin, ..column(Latency, &[(10, 20), (30, 40)]) }])
    };
    assert_eq!(
        [with(199, 19), with(200, 0), with(0, 20)],
        [Ranking::Best(vec![0]), Ranking::Tie, Ranking::Tie]
    );
}

#[test]
fn a_missing_figure_is_neither_better_nor_worse() {
    let mut missing = column(Safety, &[GOOD, BAD]);
    missing.figures[0] = None;
    assert_eq!(rank(2, &[missing, column(Latency, &[BAD, GOOD])]), Ranking::Best(vec![1]));
}

#[test]
fn nothing_is_recommended_if_dominance_forms_a_cycle() {
    let columns = [
        column(Safety, &[GOOD, BAD, WIDE]),
        column(Availability, &[BAD, WIDE, GOOD]),
        column(Latency, &[WIDE, GOOD, BAD]),
    ];
    assert_eq!(rank(3, &columns), Ranking::TradeOff(vec![0, 1, 2]));
}

/// Small values, so that ties, overlapping spreads and single runs are all frequent.
fn tables() -> impl Strategy<Value = (usize, Vec<Column>)> {
    (2_usize..6).prop_flat_map(|count| {
        let figure = (0_u64..6, 0_u64..4).prop_map(|(median, more)| Figure { median, worst: median + more });
        let figures = prop::collection::vec(prop::option::weighted(0.9, figure), count);
        let margin = (0_u64..60, 0_u64..2).prop_map(|(percent, absolute)| Margin { percent, absolute });
        let column = (prop::sample::select(PRIORITIES.to_vec()), margin, figures)
            .prop_map(|(priority, margin, figures)| Column { priority, margin, figures });
        (Just(count), prop::collection::vec(column, 1..7))
    })
}

fn beats(columns: &[Column], one: usize, other: usize) -> bool {
    columns.iter().all(|column| !column.is_better(other, one))
        && columns.iter().any(|column| column.is_better(one, other))
}

fn recommended(count: usize, columns: &[Column]) -> Vec<usize> {
    match rank(count, columns) {
        Ranking::Best(best) => best,
        Ranking::TradeOff(_) | Ranking::Tie => Vec::new(),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(4_000))]

    #[test]
    fn a_dominated_variant_is_never_recommended((count, columns) in tables()) {
        for best in recommended(count, &columns) {
            prop_assert!((0..count).all(|other| !beats(&columns, other, best)));
        }
    }

    #[test]
    fn a_variant_that_beats_all_others_is_always_recommended((count, columns) in tables()) {
        for one in 0..count {
            if (0..count).all(|other| other == one || beats(&columns, one, other)) {
                prop_assert_eq!(recommended(count, &columns), [one]);
            }
        }
    }

    #[test]
    fn no_variant_is_safer_than_a_recommended_one((count, columns) in tables()) {
        for best in recommended(count, &columns) {
            for column in columns.iter().filter(|column| column.priority == Safety) {
                prop_assert!((0..count).all(|other| !column.is_better(other, best)));
            }
        }
    }

    #[test]
    fn there_is_a_tie_only_if_no_two_variants_differ((count, columns) in tables()) {
        let differ = |column: &Column| (0..count).any(|one| (0..count).any(|other| column.is_better(one, other)));
        prop_assert_eq!(rank(count, &columns) == Ranking::Tie, !columns.iter().any(differ));
    }

    #[test]
    fn the_order_of_variants_and_criteria_does_not_matter((count, columns) in tables()) {
        let mut reversed = columns.clone();
        reversed.reverse();
        reversed.iter_mut().for_each(|column| column.figures.reverse());
        let mirrored: Vec<usize> = recommended(count, &reversed).iter().rev().map(|one| count - 1 - one).collect();
        prop_assert_eq!(mirrored, recommended(count, &columns));
    }
}
