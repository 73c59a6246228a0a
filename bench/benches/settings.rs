//! What settings carry and what a write waits for, in virtual time (`settings.toml`, `src/settings.rs`): a table here,
//! and a page with the curves. `--seeds 5` makes the figures of the seeds 1 to 5, and so the rare slow writes surer.
//!
//! `cargo bench -- --test` runs a few settings and compares their figures with `settings.txt`, as `cargo test` does.

#![expect(clippy::print_stdout, reason = "a bench reports to the person who runs it")]

use std::path::Path;
use std::{env, fs};

use expect_test::expect_file;
use tribunal_bench::settings::{self, Effort};
use tribunal_scenario::seeds::SeedSet;

fn main() {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let has = |name: &str| arguments.iter().any(|argument| argument == name);
    if has("--test") || !has("--bench") {
        expect_file!["../settings.txt"].assert_eq(&settings::text(&settings::run(&Effort::small())));
        return;
    }
    let seeds = arguments.iter().skip_while(|argument| *argument != "--seeds").nth(1);
    let seeds: u64 = seeds.map_or(1, |seeds| seeds.parse().expect("--seeds takes a number"));
    let test = settings::run(&Effort::whole(SeedSet::Range(1, seeds.max(1))));
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).with_file_name("benchmark");
    let page = folder.join("settings.html");
    fs::create_dir_all(&folder).expect("a folder for the page");
    fs::write(&page, tribunal_reports::render_load_test(&test)).expect("the page is written");
    println!("{}\nCharts: {}", settings::text(&test), page.display());
}
