//! Rewrites the figures of the performance pages and the README, and keeps them from mixing setups.
//!
//! A *block* is the text between `<!-- measured: NAME -->` and `<!-- end -->`. The pages have one for the setup and
//! one per part. The README has one table, in which each row links to the section of its part.

use std::io::ErrorKind;
use std::ops::Range;
use std::path::{Path, PathBuf};

use super::setup::Setup;
use super::{Headline, RELATIVE, Section, WITH_TRIGGERS, table};
use crate::parts::{PARTS, Part};

const PAGE: &str = "docs/reference/performance.md";
const SCALING_PAGE: &str = "docs/reference/scaling.md";
const README: &str = "README.md";

const NOT_MEASURED: &str = "Not measured.\n";

/// The pages of a checkout.
pub(crate) struct Pages {
    root: PathBuf,
}

impl Pages {
    pub(crate) fn new(root: &Path) -> Self {
        Self { root: root.to_owned() }
    }

    /// Removes all figures and then records a new setup, so that an interrupted run leaves no figure of another one.
    pub(crate) fn reset(&self, setup: &Setup) -> Result<(), String> {
        self.replace(README, "headlines", NOT_MEASURED)?;
        self.replace(README, "summary", "")?;
        for part in PARTS.iter().filter(|part| part.anchor.is_some()) {
            self.replace(self.page_of(part), part.name, NOT_MEASURED)?;

            let chart = self.chart_path(part);
            if let Err(error) = std::fs::remove_file(&chart)
                && error.kind() != ErrorKind::NotFound
            {
                return Err(format!("could not remove {}: {error}", chart.display()));
            }
        }

        self.replace(PAGE, "setup", &setup.to_string())
    }

    /// Keeps the published figures, or fails if they come from another setup.
    pub(crate) fn resume(&self, setup: &Setup) -> Result<(), String> {
        let (text, block) = self.find(PAGE, "setup")?;
        match &text[block] {
            NOT_MEASURED => self.reset(setup),
            recorded if recorded.starts_with(&setup.identity) => Ok(()),
            recorded => Err(format!(
                "the figures in {PAGE} come from another setup:\n{recorded}\
                 HINT: Omit --only to replace all figures, or omit --write to only print the new ones."
            )),
        }
    }

    /// Replaces the tables, the chart, the headlines and the summary of a part.
    pub(crate) fn publish(&self, part: &Part, section: &Section) -> Result<(), String> {
        let Some(own_link) = self.link(part) else { return Ok(()) };

        let mut markdown = section.markdown.clone();
        if let Some(chart) = &section.chart {
            write(&self.chart_path(part), &chart.svg)?;
            markdown = format!("{markdown}\n![{}](../{}.svg)\n", chart.description, part.name);
        }
        self.replace(self.page_of(part), part.name, &markdown)?;

        if let Some(summary) = &section.summary {
            self.replace_summary(&own_link, summary)?;
        }

        let (readme, block) = self.find(README, "headlines")?;
        let mut headlines = table(["Workload", RELATIVE, WITH_TRIGGERS], &[]);
        for link in PARTS.iter().filter_map(|part| self.link(part)) {
            if link == own_link {
                headlines.extend(section.headlines.iter().map(|Headline { workload, ratios }| {
                    format!("| [{workload}]{link} | {} |\n", ratios.join(" | "))
                }));
            } else {
                let rows = readme[block.clone()].split_inclusive('\n');
                headlines.extend(rows.filter(|row| row.contains(&link)));
            }
        }
        self.replace(README, "headlines", &headlines)
    }

    /// Replaces the README's paragraph that has `own_link`, and keeps those of the other parts.
    fn replace_summary(&self, own_link: &str, summary: &str) -> Result<(), String> {
        let (readme, block) = self.find(README, "summary")?;
        let mut paragraphs = Vec::new();
        for link in PARTS.iter().filter_map(|part| self.link(part)) {
            if link == own_link {
                paragraphs.push(format!("{summary} See the [method]{link}.\n"));
            } else {
                let lines = readme[block.clone()].split_inclusive('\n');
                paragraphs.extend(lines.filter(|line| line.contains(&link)).map(str::to_owned));
            }
        }
        self.replace(README, "summary", &paragraphs.join("\n"))
    }

    /// Returns the page that has the block of a part.
    fn page_of(&self, part: &Part) -> &'static str {
        if self.find(SCALING_PAGE, part.name).is_ok() { SCALING_PAGE } else { PAGE }
    }

    /// Returns the README's link to the section of a part, unless the part is unpublished.
    fn link(&self, part: &Part) -> Option<String> {
        Some(format!("({}#{})", self.page_of(part), part.anchor?))
    }

    fn chart_path(&self, part: &Part) -> PathBuf {
        self.root.join("docs").join(part.name).with_extension("svg")
    }

    fn replace(&self, file: &str, name: &str, content: &str) -> Result<(), String> {
        let (mut text, block) = self.find(file, name)?;
        text.replace_range(block, content);
        write(&self.root.join(file), &text)
    }

    /// Returns the text of a file, and the position of a block in it.
    fn find(&self, file: &str, name: &str) -> Result<(String, Range<usize>), String> {
        let path = self.root.join(file);
        let text = std::fs::read_to_string(&path)
            .map_err(|error| format!("could not read {}: {error}", path.display()))?;

        let marker = format!("<!-- measured: {name} -->\n");
        let missing = || format!("{file} has no complete block for \"{name}\"");
        let start = text.find(&marker).ok_or_else(missing)? + marker.len();
        let end = start + text[start..].find("<!-- ").ok_or_else(missing)?;
        if !text[end..].starts_with("<!-- end -->") {
            return Err(missing());
        }
        Ok((text, start..end))
    }
}

fn write(path: &Path, text: &str) -> Result<(), String> {
    std::fs::write(path, text)
        .map_err(|error| format!("could not write {}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;
    use crate::process::own_file;
    use crate::report::Chart;

    fn setup(build: &str) -> Setup {
        Setup { identity: format!("{build}\n"), ..Setup::default() }
    }

    /// Returns a copy of the repository's pages, with the setup `first` and no figures.
    fn checkout() -> (TempDir, Pages) {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(root.path().join(PAGE).parent().unwrap()).unwrap();
        for file in [PAGE, SCALING_PAGE, README] {
            std::fs::copy(own_file("..").join(file), root.path().join(file)).unwrap();
        }

        let pages = Pages::new(root.path());
        pages.reset(&setup("first")).unwrap();
        (root, pages)
    }

    fn section(label: &str) -> Section {
        Section {
            markdown: format!("{label}\n"),
            chart: Some(Chart { description: "", svg: String::new() }),
            headlines: vec![Headline { workload: label.to_owned(), ratios: Default::default() }],
            summary: None,
        }
    }

    fn block(pages: &Pages, file: &str, name: &str) -> String {
        let (text, block) = pages.find(file, name).unwrap();
        text[block].to_owned()
    }

    #[test]
    fn a_repeated_part_replaces_only_its_own_figures() {
        let (_root, pages) = checkout();
        for (part, label) in [(1, "kept"), (0, "old"), (0, "new")] {
            pages.resume(&setup("first")).unwrap();
            pages.publish(&PARTS[part], &section(label)).unwrap();
        }

        let headlines = block(&pages, README, "headlines");
        let labels: Vec<_> = headlines.split(['[', ']']).skip(1).step_by(2).collect();
        assert_eq!(labels, ["new", "kept"]);
        assert!(block(&pages, PAGE, PARTS[0].name).starts_with("new"));
        assert!(block(&pages, PAGE, PARTS[1].name).starts_with("kept"));
    }

    #[test]
    fn the_summary_outlasts_other_parts_but_not_its_setup() {
        let (_root, pages) = checkout();
        let summary = Some("Reads scale.".to_owned());
        pages.publish(&PARTS[0], &Section { summary, ..section("first") }).unwrap();
        pages.publish(&PARTS[1], &section("second")).unwrap();
        assert!(block(&pages, README, "summary").starts_with("Reads scale."));

        for text in ["Writes stall.", "Writes scale."] {
            let summary = Some(text.to_owned());
            pages.publish(&PARTS[1], &Section { summary, ..section("second") }).unwrap();
        }
        let summary = block(&pages, README, "summary");
        let starts: Vec<_> = summary.split("\n\n").map(|it| &it[..12]).collect();
        assert_eq!(starts, ["Reads scale.", "Writes scale"]);

        pages.reset(&setup("second")).unwrap();
        assert_eq!(block(&pages, README, "summary"), "");
    }

    #[test]
    fn figures_of_two_setups_never_share_the_pages() {
        let (_root, pages) = checkout();
        pages.publish(&PARTS[0], &section("old")).unwrap();
        assert!(pages.resume(&setup("second")).unwrap_err().contains("another setup"));

        pages.reset(&setup("second")).unwrap();
        assert_eq!(block(&pages, PAGE, PARTS[0].name), NOT_MEASURED);
        assert_eq!(block(&pages, README, "headlines"), NOT_MEASURED);
        assert!(!pages.chart_path(&PARTS[0]).exists());
    }
}
