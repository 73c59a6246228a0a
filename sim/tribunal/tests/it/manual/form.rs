//! What holds for every page: it is in the index, its links resolve, its cells are short, and it keeps no diary.

use super::{pages, read, root};

const CELL_WORDS_MAX: usize = 50;
const LIBRARY_WORDS_MAX: usize = 2000;

/// The lines outside code blocks.
fn prose(text: &str) -> Vec<&str> {
    let mut in_block = false;
    let outside = |line: &&str| {
        let fence = line.trim_start().starts_with("```");
        in_block ^= fence;
        !in_block && !fence
    };
    text.lines().filter(outside).collect()
}

/// The anchors that GitHub gives to headings.
fn anchors(text: &str) -> Vec<String> {
    let headings = prose(text).into_iter().filter(|line| line.starts_with('#'));
    let anchor = |heading: &str| {
        let title = heading.trim_start_matches('#').trim().to_lowercase().replace(' ', "-");
        title.chars().filter(|c| c.is_alphanumeric() || "-_".contains(*c)).collect()
    };
    let named = text.split("<a id=\"").skip(1).filter_map(|rest| rest.split('"').next());
    headings.map(anchor).chain(named.map(str::to_owned)).collect()
}

/// Fails with every problem that `find` sees in a line of a page.
fn no_line_has(find: impl Fn(&str, &str) -> Vec<String>) {
    let mut problems = Vec::new();
    for page in pages() {
        for line in prose(&read(&page)) {
            problems.extend(find(&page, line).iter().map(|problem| format!("{page}: {problem}")));
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

fn links(line: &str) -> impl Iterator<Item = &str> {
    line.split("](").skip(1).filter_map(|rest| rest.split(')').next())
}

#[test]
fn every_page_is_in_the_index() {
    let index = read("docs/README.md");
    for page in pages().iter().filter_map(|page| page.strip_prefix("docs/")) {
        assert!(
            page == "README.md" || index.contains(&format!("({page})")),
            "{page} is not in docs/README.md"
        );
    }
}

#[test]
fn every_link_leads_to_a_file_and_to_a_heading_in_it() {
    no_line_has(|page, line| {
        let resolves = |link: &str| {
            let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
            let from = root().join(page);
            let target = if file.is_empty() { from } else { from.with_file_name("").join(file) };
            let has_heading = || {
                std::fs::read_to_string(&target)
                    .is_ok_and(|text| anchors(&text).iter().any(|one| one == anchor))
            };
            target.exists() && (anchor.is_empty() || has_heading())
        };
        let broken = links(line).filter(|link| !link.contains("://") && !resolves(link));
        broken.map(|link| format!("{link} leads nowhere")).collect()
    });
}

#[test]
fn no_table_cell_is_an_essay() {
    no_line_has(|_, line| {
        let row = if line.trim_start().starts_with('|') { line.replace("\\|", "") } else { String::new() };
        let long = row.split('|').filter(|cell| cell.split_whitespace().count() > CELL_WORDS_MAX);
        long.map(|cell| format!("give this cell a heading:{cell}")).collect()
    });
}

#[test]
fn no_page_has_a_date() {
    no_line_has(|_, line| {
        let digits_as_zeros: String =
            line.chars().map(|c| if c.is_ascii_digit() { '0' } else { c }).collect();
        digits_as_zeros.contains("0000-00-00").then(|| line.to_owned()).into_iter().collect()
    });
}

#[test]
fn the_picture_of_the_report_shows_the_answer_in_the_readme() {
    let answer = read("reports/tests/browser/picture.txt");
    let is_current = answer.contains("ANSWER") && read("README.md").contains(&answer);
    assert!(is_current, "docs/report.png is out of date: run reports/tests/browser/picture.sh");
}

#[test]
fn the_page_of_the_library_is_short() {
    let words = read("scenarios/README.md").split_whitespace().count();
    assert!(words < LIBRARY_WORDS_MAX, "{words} words");
}
