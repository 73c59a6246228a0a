//! The user that a client's certificate stands for: its subject in the form of RFC 2253, after `ssl.principal.mapping.rules`.

use std::fmt::Write as _;

use regex_lite::Regex;
use tribunal_pattern::Pattern;
use x509_parser::der_parser::asn1_rs::ToDer as _;
use x509_parser::x509::AttributeTypeAndValue;

/// The attributes that have a name in RFC 2253.
const KEYWORDS: [(&str, &str); 9] = [
    ("2.5.4.3", "CN"),
    ("2.5.4.6", "C"),
    ("2.5.4.7", "L"),
    ("2.5.4.8", "ST"),
    ("2.5.4.9", "STREET"),
    ("2.5.4.10", "O"),
    ("2.5.4.11", "OU"),
    ("0.9.2342.19200300.100.1.25", "DC"),
    ("0.9.2342.19200300.100.1.1", "UID"),
];

/// The first rule that matches a whole subject gives the user.
pub(super) struct Rules(Vec<Rule>);

enum Rule {
    Default,
    Replace { pattern: Pattern, replacement: String, case: fn(&str) -> String },
}

impl Rules {
    pub(super) fn new(mut text: &str) -> Result<Rules, String> {
        let problem = |what: &str| format!("`ssl.principal.mapping.rules`: {what}");
        let rule = Regex::new(r"^\s*(?:DEFAULT|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))\s*(?:,|$)")
            .expect("the pattern is valid");
        let mut rules = Vec::new();
        while !text.trim().is_empty() {
            let found = rule.captures(text);
            let found = found.ok_or_else(|| problem("expected RULE:PATTERN/REPLACEMENT/[LU] or DEFAULT"))?;
            rules.push(match found.get(1) {
                None => Rule::Default,
                Some(pattern) => Rule::Replace {
                    pattern: pattern
                        .as_str()
                        .parse()
                        .map_err(|error: tribunal_pattern::Error| problem(&error.to_string()))?,
                    replacement: found[2].to_owned(),
                    case: match &found[3] {
                        "L" => str::to_lowercase,
                        "U" => str::to_uppercase,
                        _ => str::to_owned,
                    },
                },
            });
            text = &text[found[0].len()..];
        }
        Ok(Rules(rules))
    }

    pub(super) fn user(&self, certificate: &[u8]) -> Result<String, String> {
        let subject = subject(certificate).ok_or("the subject of its certificate cannot be read")?;
        self.map(&subject)
            .ok_or_else(|| format!("no rule of `ssl.principal.mapping.rules` matches {subject}"))
    }

    pub(super) fn map(&self, subject: &str) -> Option<String> {
        self.0.iter().find_map(|rule| match rule {
            Rule::Default => Some(subject.to_owned()),
            Rule::Replace { pattern, replacement, case } => {
                pattern.replace(subject, replacement).map(|user| case(&user))
            }
        })
    }
}

fn subject(certificate: &[u8]) -> Option<String> {
    let (_, certificate) = x509_parser::parse_x509_certificate(certificate).ok()?;
    let parts = certificate
        .subject()
        .iter()
        .map(|part| Some(part.iter().map(attribute).collect::<Option<Vec<_>>>()?.join("+")));
    let mut parts: Vec<String> = parts.collect::<Option<_>>()?;
    parts.reverse();
    Some(parts.join(","))
}

fn attribute(attribute: &AttributeTypeAndValue<'_>) -> Option<String> {
    let id = attribute.attr_type().to_id_string();
    let keyword = KEYWORDS.iter().find(|(known, _)| *known == id).map(|(_, keyword)| *keyword);
    let mut text = format!("{}=", keyword.unwrap_or(&id));
    let Some(value) = attribute.as_str().ok().filter(|_| keyword.is_some()) else {
        text.push('#');
        let bytes = attribute.attr_value().to_der_vec().ok()?;
        bytes.iter().try_for_each(|byte| write!(text, "{byte:02x}")).ok()?;
        return Some(text);
    };
    let inner = value.len() - value.trim_start_matches(' ').len()..value.trim_end_matches(' ').len();
    for (at, letter) in value.char_indices() {
        // Otherwise `O=x,CN=admin` could be the value of one attribute.
        if ",=+<>#;\"\\".contains(letter) || !inner.contains(&at) {
            text.push('\\');
        }
        text.push(letter);
    }
    Some(text)
}
