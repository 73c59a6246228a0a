//! The regular expressions that Kafka, MirrorMaker and Debezium give to `java.util.regex`.
//!
//! `fancy-regex` matches them. This crate rewrites the escapes that mean something else in Java, where `\w` is ASCII, for example.
//!
//! This crate is internal, and may change in any release. Programs use the crate `tribunal`.

use std::str::FromStr;

pub use fancy_regex::Error;
use fancy_regex::{Regex, RegexBuilder};

/// The classes that have a letter in Java. The capital letter negates each.
const CLASSES: [(char, &str); 5] = [
    ('d', "0-9"),
    ('w', "0-9A-Za-z_"),
    ('s', r"\t-\r\x20"),
    ('h', r"\t\x20\xa0\x{1680}\x{180e}\x{2000}-\x{200a}\x{202f}\x{205f}\x{3000}"),
    ('v', r"\n-\r\x85\x{2028}\x{2029}"),
];

/// The names after `\p` that stand for ASCII classes in Java.
const POSIX_CLASSES: [&str; 13] = [
    "Alnum", "Alpha", "ASCII", "Blank", "Cntrl", "Digit", "Graph", "Lower", "Print", "Punct", "Space",
    "Upper", "XDigit",
];

/// A pattern that matches whole texts, like Java's `Matcher.matches`.
#[derive(Clone, Debug)]
pub struct Pattern {
    written: String,
    whole: Regex,
}

impl FromStr for Pattern {
    type Err = Error;

    fn from_str(written: &str) -> Result<Pattern, Error> {
        let translated = translate(&without_quotes(written));
        // An unbalanced pattern such as `a)|(b` would become valid within the group below.
        Regex::new(&translated)?;
        // Java does not limit backtracking either, and a limit would leave the result of a match unknown.
        let whole =
            RegexBuilder::new(&format!(r"\A(?:{translated})\z")).backtrack_limit(usize::MAX).build()?;
        Ok(Pattern { written: written.to_owned(), whole })
    }
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Pattern) -> bool {
        self.written == other.written
    }
}

impl Pattern {
    /// Whether the whole text matches. A match that needs a million alternatives at once fails, as it overflows Java's stack too.
    #[must_use]
    pub fn matches(&self, text: &str) -> bool {
        self.whole.is_match(text).unwrap_or(false)
    }

    /// The replacement for a text that matches. As in Java, `$1` and `${name}` are groups, and a backslash quotes a character.
    #[must_use]
    pub fn replace(&self, text: &str, replacement: &str) -> Option<String> {
        let groups = self.whole.captures(text).ok()??;
        let (mut replaced, mut letters) = (String::new(), replacement.chars());
        while let Some(letter) = letters.next() {
            let group = match (letter, letters.clone().next()) {
                ('$', Some('{')) => {
                    groups.name(&letters.by_ref().skip(1).take_while(|c| *c != '}').collect::<String>())
                }
                ('$', Some('0'..='9')) => groups.get(letters.next()?.to_digit(10)? as usize),
                _ => {
                    replaced.push(if letter == '\\' { letters.next().unwrap_or(letter) } else { letter });
                    continue;
                }
            };
            replaced.push_str(group.map_or("", |group| group.as_str()));
        }
        Some(replaced)
    }
}

/// The same pattern without `\Q...\E`, which Java's `Pattern.quote` writes and Rust's libraries do not know.
#[must_use]
pub fn without_quotes(pattern: &str) -> String {
    rewrite(pattern, |letter, rest| {
        (letter == 'Q').then(|| {
            let (quoted, rest) = rest.split_once("\\E").unwrap_or((rest, ""));
            // A dash must not make a range, nor two ampersands an intersection, if the quote is within a class.
            (fancy_regex::escape(quoted).replace('-', r"\-").replace('&', r"\&"), rest)
        })
    })
}

fn translate(pattern: &str) -> String {
    rewrite(pattern, |letter, rest| {
        let not = if letter.is_ascii_uppercase() { "^" } else { "" };
        match letter.to_ascii_lowercase() {
            '<' | '>' => Some((letter.to_string(), rest)),
            'p' => {
                let (name, rest) = rest.strip_prefix('{')?.split_once('}')?;
                POSIX_CLASSES.contains(&name).then(|| (format!("[{not}[:{}:]]", name.to_lowercase()), rest))
            }
            lower => {
                let (_, members) = CLASSES.iter().find(|(class, _)| *class == lower)?;
                Some((format!("[{not}{members}]"), rest))
            }
        }
    })
}

/// Replaces escapes. `escape` gets the letter after a backslash and the rest of the pattern. It returns the replacement and what is
/// left of the pattern, or nothing to keep the escape.
fn rewrite(mut pattern: &str, escape: impl Fn(char, &str) -> Option<(String, &str)>) -> String {
    let mut rewritten = String::new();
    while let Some((before, escaped)) = pattern.split_once('\\') {
        let mut rest = escaped.chars();
        let Some(letter) = rest.next() else { break };
        let (text, rest) =
            escape(letter, rest.as_str()).unwrap_or_else(|| (format!("\\{letter}"), rest.as_str()));
        rewritten.extend([before, &text]);
        pattern = rest;
    }
    rewritten + pattern
}
