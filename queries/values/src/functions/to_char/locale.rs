//! The separators of numbers in the locales that `lc_numeric` can select. They are built in, so that every node returns
//! the same results regardless of the locales that its host has installed.

/// The characters for `D` and `G` in a number template.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NumericLocale {
    pub(super) point: u8,
    /// The group separator, or the empty string if the locale has none.
    group: &'static str,
}

const NARROW_SPACE: &str = "\u{202f}";

/// The decimal point, the group separator, and the locales that use them.
#[rustfmt::skip]
const LOCALES: &[(u8, &str, &[&str])] = &[
    (b'.', "", &["", "C", "POSIX"]),
    (b'.', ",", &[
        "ar_AE", "en_AU", "en_CA", "en_GB", "en_HK", "en_IE", "en_IN", "en_NZ", "en_SG", "en_US", "en_ZA", "he_IL",
        "hi_IN", "ja_JP", "ko_KR", "th_TH", "zh_CN", "zh_TW",
    ]),
    (b',', ".", &[
        "da_DK", "de_AT", "de_DE", "de_LU", "el_GR", "es_AR", "es_CL", "es_CO", "es_ES", "fr_BE", "hr_HR", "hu_HU",
        "id_ID", "is_IS", "it_IT", "nl_BE", "nl_NL", "pt_BR", "ro_RO", "tr_TR", "vi_VN",
    ]),
    (b',', NARROW_SPACE, &["cs_CZ", "fi_FI", "fr_CA", "fr_FR", "nb_NO", "pl_PL", "ru_RU", "sk_SK", "sv_SE", "uk_UA"]),
    (b',', "", &["pt_PT"]),
    (b'.', "\u{2019}", &["de_CH", "fr_CH"]),
    (b'.', NARROW_SPACE, &["es_MX"]),
];

impl Default for NumericLocale {
    fn default() -> Self {
        Self { point: b'.', group: "" }
    }
}

impl NumericLocale {
    /// Looks up a name such as `de_DE.UTF-8`. Its encoding and modifier do not matter.
    pub fn find(name: &str) -> Option<Self> {
        let name = name.split(['.', '@']).next()?;
        let (point, group, _) = LOCALES.iter().find(|(_, _, names)| names.contains(&name))?;
        Some(Self { point: *point, group })
    }

    /// Returns the group separator. A locale without one gets a separator that differs from its decimal point.
    pub(super) fn group(self) -> &'static str {
        match (self.group, self.point) {
            ("", b',') => ".",
            ("", _) => ",",
            (group, _) => group,
        }
    }
}
