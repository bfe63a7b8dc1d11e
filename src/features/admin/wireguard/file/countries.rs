//! Maps country names to ISO 3166-1 codes. Clients group exit nodes by code, but gluetun's lists have only names.

use super::label;
use countries_iso3166::CountryIso31661 as Country;
use std::collections::HashMap;
use std::sync::LazyLock;

/// The spellings of VPN providers that differ from the standard's.
const ALIASES: [(&str, Country); 16] = [
    ("Bosnia", Country::BA),
    ("Brunei", Country::BN),
    ("Czechia", Country::CZ),
    ("Ivory Coast", Country::CI),
    ("Korea", Country::KR),
    ("Laos", Country::LA),
    ("Macau", Country::MO),
    ("Marocco", Country::MA),
    ("North Macedonia", Country::MK),
    ("Russia", Country::RU),
    ("South Korea", Country::KR),
    ("Türkiye", Country::TR),
    ("UAE", Country::AE),
    ("UK", Country::GB),
    ("USA", Country::US),
    ("Vietnam", Country::VN),
];

/// The countries by the labels of their codes and names.
static COUNTRIES: LazyLock<HashMap<String, Country>> = LazyLock::new(|| {
    // The crate has no list of all countries.
    let codes = ('A'..='Z').flat_map(|first| ('A'..='Z').map(move |second| format!("{first}{second}")));
    let all: Vec<Country> = codes
        .filter_map(|code| Some(Country::from(code.as_str())).filter(|country| country.country_code() == code))
        .collect();
    // Later entries take precedence, so "Congo" is not the short form of "Congo, the Democratic Republic of the".
    let spellings = [short_name, |country: Country| country.as_str(), |country: Country| country.country_code()];
    let standard = spellings.iter().flat_map(|spelling| all.iter().map(move |country| (spelling(*country), *country)));
    standard.chain(ALIASES).map(|(spelling, country)| (label(spelling), country)).collect()
});

/// Returns a name without its qualifier, such as "Moldova" for "Moldova, Republic of".
fn short_name(country: Country) -> &'static str {
    country.as_str().split([',', '(']).next().unwrap_or_default().trim_end()
}

/// Returns the code of a country, given its name or code.
pub(super) fn code(country: &str) -> Option<&'static str> {
    COUNTRIES.get(&label(country)).map(Country::country_code)
}

/// Returns the name and the code of the country that a region such as "Norway" or "US East" mentions.
pub(super) fn in_region(region: &str) -> Option<(&str, &'static str)> {
    let mentioned = || region.split(' ').find_map(|word| COUNTRIES.get(&label(word)));
    code(region)
        .map(|code| (region, code))
        .or_else(|| mentioned().map(|country| (short_name(*country), country.country_code())))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_spellings_have_codes() {
        let names = ["se", "Cote d'Ivoire", "Taiwan", "Congo", "Korea", "united kingdom", "UK", "Atlantis", ""];
        assert_eq!(names.map(|name| code(name).unwrap_or("-")).join(" "), "SE CI TW CG KR GB GB - -");
        assert_eq!(in_region("South Korea"), Some(("South Korea", "KR")));
        assert_eq!(in_region("US East"), Some(("United States", "US")));
    }
}
