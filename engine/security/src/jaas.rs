//! The value of `sasl.jaas.config`: `LoginModule required name="value" ...;`, as Kafka's `JaasConfig` reads it.

use std::collections::BTreeMap;

const SHAPE: &str = "expected `LOGIN_MODULE required NAME=\"VALUE\" ...;`";

#[derive(PartialEq)]
enum Token {
    Text(String),
    Equals,
    End,
}

/// The options of its login module.
///
/// # Errors
/// What is wrong, without any part of the text.
pub fn options(text: &str) -> Result<BTreeMap<String, String>, String> {
    let tokens = tokens(text)?;
    let [Token::Text(_), Token::Text(flag), rest @ ..] = &tokens[..] else { return Err(SHAPE.to_owned()) };
    if !["required", "requisite", "sufficient", "optional"]
        .iter()
        .any(|known| known.eq_ignore_ascii_case(flag))
    {
        return Err(SHAPE.to_owned());
    }
    let (mut options, mut rest) = (BTreeMap::new(), rest);
    loop {
        match rest {
            [Token::End] => return Ok(options),
            [] => {
                return Err(
                    "it must end with `;`. Check that each line but the last ends with `\\`".to_owned()
                );
            }
            [Token::End, ..] => {
                return Err("it must have one login module, and nothing after its `;`".to_owned());
            }
            [Token::Text(name), Token::Equals, Token::Text(value), after @ ..] => {
                options.insert(name.clone(), value.clone());
                rest = after;
            }
            _ => return Err(format!("option {} is not of the form NAME=\"VALUE\"", options.len() + 1)),
        }
    }
}

fn tokens(text: &str) -> Result<Vec<Token>, String> {
    let (mut tokens, mut rest) = (Vec::new(), text.trim_start());
    while let Some(first) = rest.chars().next() {
        let after = &rest[first.len_utf8()..];
        rest = match first {
            '/' if after.starts_with('*') => after[1..].split_once("*/").map_or("", |(_, after)| after),
            '/' => after.split_once(['\n', '\r']).map_or("", |(_, after)| after),
            '=' | ';' => {
                tokens.push(if first == '=' { Token::Equals } else { Token::End });
                after
            }
            '"' | '\'' => {
                let (text, after) = quoted(after, first).ok_or("a quote is not closed")?;
                tokens.push(Token::Text(text));
                after
            }
            _ => {
                let end = rest.find(|c: char| c.is_whitespace() || "=;\"'".contains(c)).unwrap_or(rest.len());
                tokens.push(Token::Text(rest[..end].to_owned()));
                &rest[end..]
            }
        }
        .trim_start();
    }
    Ok(tokens)
}

/// The text up to the closing quote, with the escapes of Java's `StreamTokenizer`, and what follows it.
fn quoted(text: &str, quote: char) -> Option<(String, &str)> {
    let (mut value, mut chars) = (String::new(), text.chars());
    loop {
        value.push(match chars.next()? {
            end if end == quote => return Some((value, chars.as_str())),
            '\\' => match chars.next()? {
                first @ '0'..='7' => {
                    let mut code = first.to_digit(8)?;
                    for _ in 0..if first <= '3' { 2 } else { 1 } {
                        let Some(digit) = chars.clone().next().and_then(|next| next.to_digit(8)) else {
                            break;
                        };
                        chars.next();
                        code = code * 8 + digit;
                    }
                    char::from_u32(code)?
                }
                'a' => '\u{7}',
                'b' => '\u{8}',
                'f' => '\u{c}',
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                'v' => '\u{b}',
                other => other,
            },
            other => other,
        });
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::options;

    #[test]
    fn options_are_read_as_java_reads_them() {
        let text = "a.b.Module /* ours */ REQUIRED // why\n username = app password='p\\\\\\'\\101\\t;=\"/' debug=true ;";
        let read = options(text).unwrap();
        assert_eq!([&read["username"], &read["password"], &read["debug"]], ["app", "p\\'A\t;=\"/", "true"]);
    }

    #[test]
    fn a_mistake_is_named_without_the_text() {
        for (text, problem) in [
            ("hunter2", "expected"),
            ("M hunter2=x;", "expected"),
            ("M required password=\"hunter2\"", "must end with `;`"),
            ("M required password=\"hunter2;", "quote"),
            ("M required username=a hunter2;", "option 2"),
            ("M required; N required password=hunter2;", "one login module"),
        ] {
            let said = options(text).unwrap_err();
            assert!(said.contains(problem) && !said.contains("hunter"), "{text}: {said}");
        }
    }

    proptest! {
        #[test]
        fn any_password_can_be_quoted(password: String) {
            let quoted = password.replace('\\', "\\\\").replace('"', "\\\"");
            let read = options(&format!("M required password=\"{quoted}\";")).unwrap();
            prop_assert_eq!(&read["password"], &password);
        }
    }
}
