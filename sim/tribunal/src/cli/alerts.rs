//! `--alerts`: reading the rule file, and the result as text.

use std::io;
use std::path::PathBuf;

use tribunal_alerts::Rules;
use tribunal_results::artifact::{AlertTrial, Outcome, RuleStatus};

use super::limits;
use super::style::{Style, hanging};

/// The rules of these files, if `promtool` is installed and accepts them.
pub(super) fn load(paths: &[PathBuf]) -> io::Result<Rules> {
    let read = |path: &PathBuf| {
        let name = path.display().to_string();
        let text = limits::ALERT_RULES
            .read_text(path)
            .map_err(|error| io::Error::other(format!("{name}: {error}")))?;
        Ok((name, text))
    };
    let files: Vec<(String, String)> = paths.iter().map(read).collect::<io::Result<_>>()?;
    let files: Vec<(&str, &str)> = files.iter().map(|(name, text)| (name.as_str(), text.as_str())).collect();
    let rules = Rules::read(&files).map_err(io::Error::other)?;
    tribunal_alerts::check(&rules).map_err(io::Error::other)?;
    Ok(rules)
}

/// A line for each finding, and for each rule that was not tested.
pub(super) fn text(trial: &AlertTrial, style: Style) -> String {
    let line = |outcome: Outcome, word: &str, sentence: &str| {
        let mark = format!("{} {word}:", outcome.glyph());
        let wrapped = hanging(&format!("{mark} {sentence}"), 2, style.width);
        format!("{}\n", wrapped.replacen(&mark, &style.outcome(outcome, &mark), 1))
    };
    let mut drawn = format!("{}\n", hanging(&format!("Alerts: {}", trial.method()), 2, style.width));
    for findings in trial.findings.chunk_by(|one, other| one.variant == other.variant) {
        if !findings[0].variant.is_empty() {
            drawn.push_str(&format!("{}\n", style.bold(&format!("With {}:", findings[0].variant))));
        }
        drawn.extend(findings.iter().map(|finding| {
            let (outcome, word) = finding.kind.shown();
            line(outcome, word, &finding.sentence)
        }));
    }
    let with = |status: RuleStatus| trial.rules.iter().filter(move |rule| rule.status == status);
    drawn.extend(with(RuleStatus::NotTested).map(|rule| {
        line(
            Outcome::NotTested,
            "not tested",
            &format!("{} ({}:{}): {}.", rule.name, rule.file, rule.line, rule.reason),
        )
    }));
    let silent: Vec<&str> = with(RuleStatus::Silent).map(|rule| rule.name.as_str()).collect();
    if !silent.is_empty() {
        drawn.push_str(&format!(
            "{}\n",
            hanging(&format!("Never fired: {}.", silent.join(", ")), 2, style.width)
        ));
    }
    drawn
}
