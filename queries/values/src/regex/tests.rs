//! The limits and the cancellation of patterns. The expression tests compare results with PostgreSQL.

use std::fmt::Write as _;

use super::limits::{DEPTH_MAX, ITEMS_MAX, PATTERN_BYTES_MAX};
use super::*;
use crate::context::{Cancel, MemoryShare, Sources};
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
    compile(&context(), pattern, Options::default())?.is_match(&context(), text)
}

fn groups(text: &str, pattern: &str) -> Groups {
    let pattern = compile(&context(), pattern, Options::default()).unwrap();
    pattern.find(&context(), text, 0).unwrap().unwrap().groups
}

/// Returns a new pattern whose finder `change` has replaced.
fn with_finder(pattern: &str, change: impl FnOnce(&mut Option<Finder>)) -> Arc<Pattern> {
    let pattern = Pattern::parse(pattern, Options::default(), &mut Meter::unlimited()).unwrap();
    let pattern = Arc::new(pattern);
    let compiled = pattern.compiled(&context()).unwrap();
    let mut finder = compiled.predicted_bytes.and_then(|bytes| {
        Finder::new(&context(), &pattern.parsed, &compiled.automaton, bytes).unwrap()
    });
    change(&mut finder);
    compiled.finder.set(finder).unwrap();
    pattern
}

/// A node whose pool is exhausted.
#[derive(Debug)]
struct Exhausted;

impl Sources for Exhausted {
    fn now_microseconds(&self) -> i64 {
        0
    }

    fn random(&self) -> u64 {
        0
    }

    fn memory_share(&self) -> Option<Box<dyn MemoryShare>> {
        Some(Box::new(Self))
    }
}

impl MemoryShare for Exhausted {
    fn resize(&mut self, _: usize) -> Result<()> {
        bail!(OUT_OF_MEMORY, "out of memory")
    }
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
    let pattern = compile(&context(), &pattern, Options::default()).unwrap();
    assert!(!pattern.is_match(&context(), "a").unwrap());
    assert!(pattern.bytes() < 16 << 20);
}

#[test]
fn patterns_beyond_a_limit_are_too_complex() {
    let doubling = (1..40).fold("(a)".to_owned(), |mut pattern, group| {
        write!(pattern, r"(\{group}\{group})").unwrap();
        pattern
    });
    // Adjacent characters would merge into one range.
    let apart: String = ('\u{10000}'..).step_by(2).take(ITEMS_MAX + 1).collect();
    for (pattern, detail) in [
        ("a".repeat(PATTERN_BYTES_MAX + 1), "longer"),
        (".".repeat(ITEMS_MAX + 1), "items"),
        ("|".repeat(ITEMS_MAX + 1), "items"),
        (format!("***={}", "a".repeat(ITEMS_MAX + 1)), "items"),
        (format!("[{apart}]"), "items"),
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
        let (pattern, context) = (with_finder(pattern, |_| {}), context());
        let root = &pattern.compiled(&context).unwrap().root;
        let fits = |text: &str| {
            let mut divider = pattern.search(&context, text).unwrap().divider();
            divider.memory.leave_free(2000);
            divider.match_at(root, 0).map(|found| found.is_some()).map_err(|error| error.state)
        };
        assert_eq!(fits("aaaa"), Ok(true));
        assert_eq!(fits(&"a".repeat(20_000)), Err(SqlState::OUT_OF_MEMORY));
    }
}

#[test]
fn cache_is_limited_in_patterns_and_bytes() {
    let new = |text: &str| compile(&context(), text, Options::default()).unwrap();
    let is_cached = |pattern: &str| cache::get(pattern, Options::default()).is_some();
    let patterns: Vec<_> = (0..=cache::PATTERNS_MAX).map(|it| new(&it.to_string())).collect();
    assert!(!is_cached("0") && is_cached("1"));

    let mut store = cache::Store::new(2 * patterns[0].bytes());
    assert!(store.insert(&patterns[0]).1.is_empty() && store.insert(&patterns[1]).1.is_empty());
    assert!(store.insert(&new(&"a".repeat(100))).1.is_empty());
    assert!(matches!(&store.insert(&patterns[2]).1[..], [oldest] if oldest.text == "0"));
}

#[test]
fn each_stage_draws_on_the_pool() {
    let exhausted = EvalContext { sources: Arc::new(Exhausted), ..context() };
    let found = |text: &str, pattern: &str| {
        let pattern = compile(&exhausted, pattern, Options::default()).map_err(|it| it.state)?;
        pattern.find(&exhausted, text, 0).map(|it| it.is_some()).map_err(|it| it.state)
    };
    assert_eq!(found("abc", r"^\w+$"), Ok(true));

    assert!(compile(&exhausted, &"b".repeat(5000), Options::default()).is_err());
    assert_eq!(found("a", "(?:b{255}){40}"), Err(SqlState::OUT_OF_MEMORY));
    let groups = "(a*)".repeat(30);
    assert_eq!(found("a", &groups), Ok(true));
    assert_eq!(found(&"a".repeat(30_000), &groups), Err(SqlState::OUT_OF_MEMORY));
}

#[test]
fn predicted_size_suffices_for_the_regex_crate() {
    for source in [
        r"\w{9}",
        r"\W{9}",
        "[[:punct:]]{9}",
        "[[:lower:]]{9}",
        r"\S{99}",
        ".{255}",
        "(?i)k{255}",
        "[^a]{255}",
    ] {
        with_finder(source, |finder| assert!(finder.is_some(), "{source}"));
    }
    for source in [r"^\w{1,226}$", r"^[\w.+-]{1,64}@[\w-]{1,63}(\.[\w-]{1,63}){1,8}$"] {
        let pattern = compile(&context(), source, Options::default()).unwrap();
        assert_eq!(size::predict(&pattern.parsed), None, "{source}");
    }
}

#[test]
fn compiling_can_be_cancelled() {
    let pattern = compile(&context(), "(?:a{255}){255}", Options::default()).unwrap();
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
    let all = |pattern: &Arc<Pattern>, text: &str| {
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

#[test]
fn the_finder_and_the_automaton_ignore_case_alike() {
    let letters = "sSſkK\u{212a}iIİıσςΣßẞǅǆǄµμΜ";
    let sets = ["[a-z]", "[^s]", "[^ſ]", "[ſ-ƀ]", "[α-ω]", "[[:ascii:]]", "[^[:lower:]]"];
    let literals = letters.chars().map(String::from);

    for source in literals.chain(sets.map(String::from)).map(|it| format!("(?i){it}")) {
        let matched = |pattern: Arc<Pattern>| -> String {
            let is_match = |it: &char| pattern.is_match(&context(), &it.to_string()).unwrap();
            letters.chars().filter(is_match).collect()
        };
        let automaton = with_finder(&source, |finder| *finder = None);
        assert_eq!(matched(automaton), matched(with_finder(&source, |_| {})), "{source}");
    }
}

#[test]
fn ranges_look_up_every_character_that_has_another_case() {
    let skipped = ('\0'..=char::MAX).filter(|it| *it > class::LAST_CASED || !it.is_alphabetic());
    assert_eq!(skipped.flat_map(class::other_cases).next(), None);
}
