//! What a misspelt name was probably meant to be.

/// A longer text is not a misspelt name. Comparing two texts takes time and memory for each pair of their characters.
const NAME_MAX: usize = 256;

/// The one of `known` that `given` is probably a misspelling of, or the only one that begins with it.
#[must_use]
pub fn nearest<'k>(given: &str, known: impl IntoIterator<Item = &'k str>) -> Option<&'k str> {
    if given.len() > NAME_MAX {
        return None;
    }
    let given = given.to_lowercase();
    let known: Vec<&str> = known.into_iter().filter(|name| name.len() <= NAME_MAX).collect();
    let near = known
        .iter()
        .copied()
        .map(|name| {
            let distance = strsim::damerau_levenshtein(&given, &name.to_lowercase());
            (distance, name.len().abs_diff(given.len()), name)
        })
        .filter(|(distance, _, name)| *distance <= (name.len().max(given.len()) / 3).max(1))
        .min()
        .map(|(_, _, name)| name);
    near.or_else(|| {
        let mut begins =
            known.into_iter().filter(|name| given.len() >= 4 && name.to_lowercase().starts_with(&given));
        begins.next().filter(|_| begins.next().is_none())
    })
}

/// Whether `given` is so close to `known` that it cannot be a name of its own, such as that of a plugin or an old release.
#[must_use]
pub fn is_slip(given: &str, known: &str) -> bool {
    strsim::damerau_levenshtein(&given.to_lowercase(), known) <= 2 || known.strip_suffix(".ms") == Some(given)
}

/// `did you mean ...`, or the list of what there is.
#[must_use]
pub fn suggest<'k>(given: &str, known: impl IntoIterator<Item = &'k str> + Clone) -> String {
    match nearest(given, known.clone()) {
        Some(name) => format!("did you mean `{name}`?"),
        None => format!("possible: {}", list(known)),
    }
}

/// `a`, `b` and `c`, each in backticks.
#[must_use]
pub fn list<'k>(names: impl IntoIterator<Item = &'k str>) -> String {
    let names: Vec<String> = names.into_iter().map(|name| format!("`{name}`")).collect();
    match names.split_last() {
        None => "nothing".to_owned(),
        Some((only, [])) => only.clone(),
        Some((last, rest)) => format!("{} and {last}", rest.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_misspelt_name_and_a_name_cut_short_are_known() {
        let known = ["exactly-once-processing", "no-duplicates", "no-aborted-read", "no-acked-record-lost"];
        assert_eq!(nearest("no-duplicate", known), Some("no-duplicates"));
        assert_eq!(nearest("exactly-once", known), Some("exactly-once-processing"));
        assert_eq!(nearest("no-a", known), None, "two begin with it");
        assert_eq!(nearest("something", known), None);
    }
}
