//! The lists that get an item for each record or batch. They are most of a large run's memory.

/// Adds an item. Such lists all grow in step, so a full one gets a quarter more room and not twice as much.
pub(crate) fn keep<T>(list: &mut Vec<T>, item: T) {
    if list.len() == list.capacity() {
        list.reserve_exact(list.len() / 4 + 8);
    }
    list.push(item);
}
