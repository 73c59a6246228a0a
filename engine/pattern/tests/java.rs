//! Patterns mean what they mean in Java. `Record.java` has recorded its results.

use tribunal_pattern::Pattern;

#[test]
fn a_pattern_matches_the_texts_that_it_matches_in_java() {
    let mut rows = include_str!("java.tsv").lines().filter_map(|line| line.split_once('\t'));
    let (_, texts) = rows.next().expect("a heading");
    assert_eq!(rows.clone().count(), 40);
    for (written, expected) in rows {
        let marks = |pattern: Pattern| {
            texts.split('\t').map(|text| if pattern.matches(text) { 'x' } else { '.' }).collect()
        };
        assert_eq!(written.parse().map_or_else(|_| "invalid".to_owned(), marks), expected, "{written}");
    }
}

#[test]
fn a_replacement_has_groups_and_quoted_characters() {
    let pattern: Pattern = "CN=(?!admin)(?<user>\\w+),(O=.*)?".parse().expect("valid");
    assert_eq!(pattern.replace("CN=ann,", r"$1x\$1 ${user}$2").as_deref(), Some("annx$1 ann"));
    assert_eq!(pattern.replace("CN=admin,", "$1"), None);
}
