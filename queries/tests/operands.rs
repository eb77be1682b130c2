//! Compares the fast path for simple operands with the parser that it bypasses.

use rotabase_queries::sql::internal::parse_simple_operand;
use sqlparser::dialect::PostgreSqlDialect;
use sqlparser::parser::Parser;

#[test]
fn a_simple_operand_equals_the_one_that_sqlparser_returns() {
    let parser = |text: &str| Parser::new(&PostgreSqlDialect {}).try_with_sql(text).unwrap();
    let operands = "1 1.5 'a' $1 NULL a _a \"a\" xml \"null\" t.a t.date t.a.b t. date";
    let followers = "|, b|)|::int|= 1|- 1|* 2|b|AS b|AND b|'x'|(1)|[1]|[] 'x'|ARRAY 'x'|-> 'k'";
    let mut compared = 0;
    for operand in operands.split(' ') {
        for follower in followers.split('|') {
            let text = format!("{operand} {follower}");
            let (mut ours, mut theirs) = (parser(&text), parser(&text));
            let Some(found) = parse_simple_operand(&mut ours) else { continue };
            // `Debug` includes the locations, which `==` ignores.
            let expected = theirs.parse_prefix().unwrap();
            assert_eq!(format!("{found:?}"), format!("{expected:?}"), "{text}");
            assert_eq!(ours.peek_token(), theirs.peek_token(), "{text}");
            compared += 1;
        }
    }
    assert!(compared > 120, "only {compared} operands were compared");
}
