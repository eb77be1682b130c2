//! The limits and the cancellation of patterns. The expression tests compare results with PostgreSQL.

use std::fmt::Write as _;
use std::sync::Arc;

use super::limits::{DEPTH_MAX, ITEMS_MAX, Memory, PATTERN_BYTES_MAX};
use super::*;
use crate::context::Sources;
use crate::error::SqlState;

#[derive(Debug)]
struct Constant;

impl Sources for Constant {
    fn now_microseconds(&self) -> i64 {
        0
    }

    fn random(&self) -> u64 {
        0
    }
}

fn context() -> EvalContext {
    EvalContext {
        settings: Arc::default(),
        transaction_time: 0,
        statement_time: 0,
        sources: Arc::new(Constant),
        cancel: Cancel::default(),
    }
}

fn is_match(text: &str, pattern: &str) -> Result<bool> {
    compile(pattern, Options::default())?.is_match(&context(), text)
}

fn groups(text: &str, pattern: &str) -> Groups {
    let pattern = compile(pattern, Options::default()).unwrap();
    pattern.find(&context(), text, 0).unwrap().unwrap().groups
}

/// Returns an uncached pattern whose finder `change` has replaced.
fn with_finder(pattern: &str, change: impl FnOnce(&mut Option<Finder>)) -> Pattern {
    let parsed = parse::parse(pattern, Options::default()).unwrap();
    let mut pattern = Pattern { parsed, compiled: OnceCell::new() };
    pattern.compiled(&Cancel::default()).unwrap();
    change(&mut pattern.compiled.get_mut().unwrap().finder);
    pattern
}

/// Whether `work` stops with 57014 when its statement is cancelled at the check with this number.
fn stops_at_check<T>(number: usize, work: impl FnOnce(&EvalContext) -> Result<T>) -> bool {
    let (context, mut checks, mut state) = (context(), 0, None);
    let is_exceeded = move || {
        checks += 1;
        checks == number
    };
    context.cancel.within(is_exceeded, || state = work(&context).err().map(|it| it.state));
    state == Some(SqlState::QUERY_CANCELED)
}

#[test]
fn patterns_too_large_for_the_regex_crate_match() {
    let name = r"^\w{1,255}$";
    assert!(is_match("abc", name).unwrap());
    assert!(is_match(&"é".repeat(255), name).unwrap());
    assert!(!is_match(&"é".repeat(256), name).unwrap());

    let address = r"([\w.+-]{1,64})@([\w.-]{1,255})\.(\w{2,63})";
    let expected = [(3, 20), (3, 6), (7, 17), (18, 20)].map(Some);
    assert_eq!(groups("to ops@fly.oslo-1.no!", address), expected);
    assert!(!is_match("ops@localhost", address).unwrap());
}

#[test]
fn nested_bounds_of_nothing_compile_at_once() {
    for core in ["", "()", "^", "a{0}", "(?!b)"] {
        let pattern = format!("{}{core}{}", "(?:".repeat(9), "){255}".repeat(9));
        assert!(is_match("", &pattern).unwrap(), "{pattern}");
    }
}

#[test]
fn memory_of_a_pattern_is_linear_in_its_groups() {
    let pattern = "(a)".repeat(10_000);
    assert!(!is_match("a", &pattern).unwrap());
    assert!(compile(&pattern, Options::default()).unwrap().bytes() < 16 << 20);
}

#[test]
fn patterns_beyond_a_limit_are_too_complex() {
    let doubling = (1..40).fold("(a)".to_owned(), |mut pattern, group| {
        write!(pattern, r"(\{group}\{group})").unwrap();
        pattern
    });
    for (pattern, detail) in [
        ("a".repeat(PATTERN_BYTES_MAX + 1), "longer"),
        (".".repeat(ITEMS_MAX + 1), "items"),
        ("|".repeat(ITEMS_MAX + 1), "items"),
        (format!("***={}", "a".repeat(ITEMS_MAX + 1)), "items"),
        (format!("[{}]", ('\u{10000}'..).take(ITEMS_MAX + 1).collect::<String>()), "items"),
        ("(".repeat(DEPTH_MAX), "levels"),
        ("((a{255}){255}){255}".to_owned(), "edges"),
        (doubling, "edges"),
    ] {
        let error = is_match("a", &pattern).unwrap_err();
        assert_eq!(error.state, SqlState::INVALID_REGULAR_EXPRESSION);
        assert!(format!("{error:?}").contains(detail), "{error:?}");
    }
}

#[test]
fn deepest_patterns_fit_a_quarter_of_the_stack_of_a_statement() {
    let check = || {
        let depth = DEPTH_MAX - 1;
        let nested = format!(r"(a){}\1{}", "(b|c?".repeat(depth), ")*".repeat(depth));
        assert_eq!(groups("aa", &nested)[DEPTH_MAX], Some((1, 2)));
        assert!(is_match("a", &format!("{}a{}", "(?=".repeat(depth), ")".repeat(depth))).unwrap());
    };
    std::thread::scope(|scope| {
        std::thread::Builder::new().stack_size(16 << 20).spawn_scoped(scope, check).unwrap();
    });
}

#[test]
fn many_rounds_and_parts_need_no_stack() {
    assert_eq!(groups(&"a".repeat(20_000), r"^(?:(a)\1)*$")[1], Some((19_998, 19_999)));
    assert!(is_match(&"a".repeat(5_001), &format!("^(a?){}", r"\1".repeat(5_000))).unwrap());
}

#[test]
fn memory_of_a_match_is_limited() {
    // Each case fills another table: the viable positions, the ends of the match, and the choices of a search.
    for pattern in ["(a*)(a*)(a*)", r"(a*)\1", r"^(?:(a|aa)\1?)*$"] {
        let (pattern, cancel) = (with_finder(pattern, |_| {}), Cancel::default());
        let root = &pattern.compiled(&cancel).unwrap().root;
        let fits = |text: &str| {
            let mut divider = pattern.divider(&cancel, text).unwrap();
            divider.memory = Memory::with_free(2000);
            divider.match_at(root, 0).map(|found| found.is_some()).map_err(|error| error.state)
        };
        assert_eq!(fits("aaaa"), Ok(true));
        assert_eq!(fits(&"a".repeat(20_000)), Err(SqlState::OUT_OF_MEMORY));
    }
}

#[test]
fn cache_is_limited_in_patterns_and_bytes() {
    let is_cached = |pattern: &str| cache::get(pattern, Options::default()).is_some();
    for number in 0..=cache::PATTERNS_MAX {
        compile(&number.to_string(), Options::default()).unwrap();
    }
    assert!(!is_cached("0") && is_cached("1"));

    // These patterns are short, and grow at their first search.
    let large = |number| format!("(?=(?:{number}{{255}}){{255}}){}", r"\w".repeat(300));
    for number in 0..16 {
        assert!(!is_match("a", &large(number)).unwrap());
    }
    assert!(!is_cached(&large(0)) && is_cached(&large(14)) && is_cached(&large(15)));
}

#[test]
fn compiling_can_be_cancelled() {
    let pattern = compile("(?:a{255}){255}", Options::default()).unwrap();
    assert!(stops_at_check(2, |context| pattern.is_match(context, "a")));
    assert!(pattern.compiled.get().is_none());
}

#[test]
fn every_kind_of_search_can_be_cancelled() {
    let text = "a".repeat(200_000);
    for pattern in [r"\w{1,255}b", "(?=.*b)", "(a*)(a*)", r"(a*)(a*)\1\2\y.", "a"] {
        let pattern = with_finder(pattern, |_| {});
        let all = |context: &EvalContext| pattern.each(context, &text, 0, |_| Ok(true));
        assert!(stops_at_check(5, all), "{:?}", pattern.parsed);
    }

    // No position is a candidate, so only the windows give a chance to check.
    let pattern = with_finder("b", |finder| finder.as_mut().unwrap().shrink_windows());
    assert!(stops_at_check(5, |context| pattern.is_match(context, &text)));
}

#[test]
fn windows_and_the_automaton_find_the_same_matches_as_one_call() {
    let all = |pattern: &Pattern, text: &str| {
        let mut found = Vec::new();
        let keep = |it: &Match| {
            found.push(it.groups.clone());
            Ok(true)
        };
        pattern.each(&context(), text, 0, keep).unwrap();
        (pattern.is_match(&context(), text).unwrap(), found)
    };
    let long = format!("x{}y", "é".repeat(150));
    let patterns = [
        long.as_str(),
        "xé*y",
        "x.*z|y",
        "é$",
        "(?n)y$",
        "^a+x",
        r"(y)\s\1",
        r"\yé",
        "x.*?(y)",
        "q",
    ];

    for source in patterns {
        let whole = with_finder(source, |_| {});
        let windows = with_finder(source, |finder| finder.as_mut().unwrap().shrink_windows());
        let automaton = with_finder(source, |finder| *finder = None);
        for offset in (0..800).step_by(53) {
            let text = format!("{}{long}\ny x{}yaé", "a".repeat(offset), "é".repeat(400));
            let expected = all(&whole, &text);
            assert_eq!(all(&windows, &text), expected, "{source} at {offset}");
            assert_eq!(all(&automaton, &text), expected, "{source} at {offset}");
        }
    }
}
