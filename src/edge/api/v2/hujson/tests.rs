//! The expected texts are the output of `hujsonfmt`.

use super::*;

#[test]
fn canonical_format_matches_hujsonfmt() {
    for (text, expected) in [
        ("{ }", "{}\n"),
        ("{\"a\" :[ 1,2 ],\"b\":\"\\u0041\\/\"}", "{\"a\": [1, 2], \"b\": \"A/\"}\n"),
        ("{\r\n  \"a\": 1,\r\n  \"long\": 2\r\n}", "{\n\t\"a\":    1,\n\t\"long\": 2\n}\n"),
        (
            "// top\n{\n  \"a\": 1,\n\n\n  \"long\": [2,] // why\n}",
            "// top\n{\n\t\"a\": 1,\n\n\t\"long\": [2], // why\n}\n",
        ),
        ("{\n    /* one\n     * two\n     */\n    \"a\": 1}", "{\n\t/* one\n\t * two\n\t */\n\t\"a\": 1,\n}\n"),
    ] {
        assert_eq!(canonical(text).as_deref(), Some(expected), "{text}");
        assert_eq!(canonical(expected).as_deref(), Some(expected));
    }
    let name = "x".repeat(75);
    assert_eq!(canonical(&format!("[\"{name}\"]")).unwrap(), format!("[\n\t\"{name}\"\n]\n"));
}

#[test]
fn excerpt_keeps_the_comments_of_its_sections() {
    for (text, expected) in [
        (
            "{ \"x\": 1, \"A\": [ \"1 / 2\", { \"x\": 3 } ], \"\\u0062\": 4 }",
            "{\"A\":[\"1 / 2\",{\"x\":3}],\"\\u0062\":4}",
        ),
        (
            "{\n \"a\": [\n  // name\n  1,\n  // off: 2,\n ],\n // other\n \"x\": 1\n}",
            "{\"a\":[\n  // name\n  1,\n  // off: 2,\n ]}",
        ),
        ("{\"a\": [1 // a\r2,\n]}", "{\"a\":[1 // a 2,\n]}"),
        ("{\"x\": 1,}", "{}"),
    ] {
        assert_eq!(excerpt(text, &["a", "b"]).as_deref(), Some(expected), "{text}");
    }
    assert_eq!(excerpt("// nothing\n", &["a"]), None);
}

#[test]
fn canonical_format_is_bounded() {
    let wide = format!("{{\n\"{}\": 1,\n{}}}", "x".repeat(100_000), "\"a\": 1,\n".repeat(1000));
    for text in [wide, "[".repeat(1000) + &"]".repeat(1000), "{\"a\" 1}".into(), "{} {}".into(), String::new()] {
        assert_eq!(canonical(&text), None);
    }
}

#[test]
fn strict_json_keeps_strings_and_lines() {
    let json = strict_json("{\"a\": \"/* ,] \\\" */\", // é\n\"b\": [1, /* x */],}");
    assert_eq!(json, "{\"a\": \"/* ,] \\\" */\",     \n\"b\": [1         ] }");
}

#[test]
fn carriage_return_ends_a_line_comment() {
    assert_eq!(strict_json("// a\r{}"), "    \r{}");
    assert_eq!(strict_json("[// a\r1\n]"), "[      \n]");
    assert!(!is_blank("// a\r{}") && is_blank("// a\r\n/* b */"));
}
