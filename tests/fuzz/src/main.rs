//! Connects the fuzz targets to libFuzzer.

#![no_main]

use libfuzzer_sys::{Corpus, fuzz_target};

fuzz_target!(init: rotabase_fuzz::start(), |input: &[u8]| -> Corpus {
    if rotabase_fuzz::passes(input) { Corpus::Keep } else { Corpus::Reject }
});
