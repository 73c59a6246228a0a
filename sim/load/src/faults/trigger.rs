//! The conditions of faults, as far as clients and Metadata show them.

use std::sync::atomic::Ordering::Relaxed;

use tribunal_engine::driver::Platform;
use tribunal_scenario::expr::{Expr, Facts, Quantity, Value, Window};

use super::Injector;
use crate::workload::Role;

/// A condition without the comparisons that cannot be observed; `None` if nothing is left.
pub(super) fn observable(condition: &Expr) -> Option<Expr> {
    let both = |left: &Expr, right: &Expr, join: fn(Box<Expr>, Box<Expr>) -> Expr| match (
        observable(left),
        observable(right),
    ) {
        (Some(left), Some(right)) => Some(join(left.into(), right.into())),
        (left, right) => left.or(right),
    };
    let is_observable = |(quantity, _): &(&Quantity, _)| match quantity {
        Quantity::Isr(partition) | Quantity::Epoch(partition) => !partition.topic.is_internal(),
        _ => matches!(
            quantity,
            Quantity::Time | Quantity::Sent | Quantity::Acked | Quantity::Lag(_) | Quantity::Members(_)
        ),
    };
    match condition {
        Expr::And(left, right) => both(left, right, Expr::And),
        Expr::Or(left, right) => both(left, right, Expr::Or),
        Expr::Not(inner) => observable(inner).map(|inner| Expr::Not(inner.into())),
        Expr::Compare { .. } | Expr::Within(..) => {
            condition.quantities().iter().all(is_observable).then(|| condition.clone())
        }
    }
}

impl<P: Platform> Injector<'_, P> {
    pub(super) fn is_true(&self, condition: &Expr) -> bool {
        let board = &self.director.board;
        self.before
            .set(self.before.get().or(Some((board.total(|it| &it.sent), board.total(|it| &it.acked)))));
        observable(condition).and_then(|rest| rest.evaluate(self)) == Some(true)
    }
}

impl<P: Platform> Facts for Injector<'_, P> {
    fn value(&self, quantity: &Quantity, _: Option<&Window>) -> Option<Value> {
        let (board, view, (sent, acked)) =
            (&self.director.board, self.director.view.borrow(), self.before.get()?);
        let table =
            |name: &String| board.workload.plan.consumers.iter().position(|table| table.name == *name);
        let seen = |partition| view.partitions.get(&board.workload.place(partition)?);
        Some(Value::Count(match quantity {
            Quantity::Time => return Some(Value::Duration(self.director.now().since(self.schedule.start))),
            Quantity::Sent => board.total(|it| &it.sent) - sent,
            Quantity::Acked => board.total(|it| &it.acked) - acked,
            Quantity::Lag(name) => board.lag(table(name)?),
            Quantity::Members(name) => {
                let table = table(name)?;
                let members = board.clients(|role| matches!(role, Role::Consumer(own, _) if own == table));
                members.filter(|(_, status)| status.positions.load(Relaxed) > 0).count() as u64
            }
            Quantity::Isr(partition) => seen(partition)?.isr().len() as u64,
            Quantity::Epoch(partition) => seen(partition)?.epoch.try_into().ok()?,
            _ => return None,
        }))
    }
}
