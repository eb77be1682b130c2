//! The limits on a statement's text, checked token by token before any recursive code runs.
//!
//! `sqlparser` builds a chain of operators in a loop, so its recursion limit does not bound the depth of the tree.
//! Cloning, dropping and binding that tree do recurse. This module therefore computes an upper bound for the depth:
//! every token that may be an operator counts, until a separator ends the expression.

use rotabase_values::error::{Result, SqlError, error};
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, Word};

/// The maximum nesting depth of parentheses, brackets and `CASE`.
pub const NESTING_MAX: usize = 128;
/// The maximum length of a chain of operators at one nesting level, not counting `AND` and `OR`.
pub const OPERATOR_CHAIN_MAX: usize = 1000;
/// The maximum length of a chain of joins, or of set operations, at one nesting level.
pub const JOIN_CHAIN_MAX: usize = 1000;
/// The maximum depth of a syntax tree or plan, summed over the chains of all nesting levels.
pub const DEPTH_MAX: usize = 4000;
/// The maximum number of items in a comma-separated list, such as the rows of `VALUES`, an `IN` list or an array.
pub const LIST_ITEMS_MAX: usize = 1_000_000;
/// The most memory, in bytes, that the tokens and syntax trees of one text may take, as estimated from its tokens.
pub const PARSE_BYTES_MAX: usize = 3 << 29;

/// The estimated memory, in bytes, of a token, which is stored once as written and once as rewritten.
const TOKEN_BYTES: usize = 176;
/// The estimated memory, in bytes, of the syntax node of a name, a value or an operator.
const EXPRESSION_BYTES: usize = 400;
/// The memory, in bytes, of the spare capacity in the list that a bracket opens.
const LIST_BYTES: usize = 700;
/// The estimated memory, in bytes, of the argument list of a call.
const CALL_BYTES: usize = 3000;
/// The estimated memory, in bytes, of the syntax nodes of a query, a join or a statement.
const QUERY_BYTES: usize = 6000;

/// The token counts for one level of nesting.
#[derive(Clone, Copy, Debug, Default)]
struct Level {
    /// Whether the level is a `CASE` instead of a pair of brackets.
    is_case: bool,
    joins: usize,
    set_operations: usize,
    commas: usize,
    /// The depth of the deepest completed expression at this level.
    deepest: usize,
    expression: Chain,
}

/// The token counts for the expression that is being read.
#[derive(Clone, Copy, Debug, Default)]
struct Chain {
    operators: usize,
    /// The number of other keywords, any of which `sqlparser` may treat as an operator.
    keywords: usize,
    /// The depth of the deepest bracketed subexpression.
    nested: usize,
    /// The `BETWEEN`s that still lack their `AND`.
    open_betweens: usize,
}

/// The kind of the previous token, as far as it affects how the next one is counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Previous {
    /// `.`, `::`, `:`, `AS` or `COLLATE`: the next word is a name, even if it is a keyword.
    NameIntroducer,
    /// `DISTINCT`: a following `FROM` is part of an operator.
    Distinct,
    /// Another word: a following parenthesis may open the arguments of a call.
    Word,
    #[default]
    Other,
}

/// Checks the tokens of one text against the limits.
#[derive(Debug, Default)]
pub(super) struct TokenLimits {
    level: Level,
    enclosing: Vec<Level>,
    previous: Previous,
    bytes: usize,
}

impl Level {
    fn expression_depth(&self) -> usize {
        let Chain { operators, keywords, nested, .. } = self.expression;
        self.deepest.max(operators + keywords + nested)
    }

    fn depth(&self) -> usize {
        self.joins + self.set_operations + self.expression_depth()
    }

    fn end_expression(&mut self) {
        self.deepest = self.expression_depth();
        self.expression = Chain::default();
    }
}

impl TokenLimits {
    /// Returns the estimated memory of the tokens so far and of their syntax trees.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Counts the next token that is not whitespace. Fails if the text now exceeds a limit.
    pub(super) fn count(&mut self, token: &Token) -> Result<()> {
        let previous = std::mem::take(&mut self.previous);
        self.bytes += TOKEN_BYTES + node_bytes(token, previous);
        match token {
            Token::LParen | Token::LBracket => self.open(false),
            Token::RParen | Token::RBracket => {
                self.close_cases();
                self.close();
            }
            Token::Comma => {
                self.level.commas += 1;
                self.level.end_expression();
            }
            Token::SemiColon => {
                self.enclosing.clear();
                self.level = Level::default();
            }
            Token::Word(_) if previous == Previous::NameIntroducer => {
                self.previous = Previous::Word;
            }
            Token::Word(word) => self.count_word(word, previous),
            Token::Period => self.previous = Previous::NameIntroducer,
            Token::DoubleColon | Token::Colon => {
                self.previous = Previous::NameIntroducer;
                self.level.expression.operators += 1;
            }
            Token::Number(..)
            | Token::SingleQuotedString(_)
            | Token::Placeholder(_)
            | Token::EscapedStringLiteral(_)
            | Token::DollarQuotedString(_) => {}
            _ => self.level.expression.operators += 1,
        }
        self.check()
    }

    fn count_word(&mut self, word: &Word, previous: Previous) {
        use Keyword as K;
        self.previous = match word.keyword {
            K::AS | K::COLLATE => Previous::NameIntroducer,
            K::DISTINCT => Previous::Distinct,
            _ => Previous::Word,
        };
        let chain = &mut self.level.expression;
        match word.keyword {
            K::CASE => self.open(true),
            K::END if self.level.is_case => self.close(),
            K::JOIN => {
                self.level.joins += 1;
                self.level.end_expression();
            }
            K::UNION | K::INTERSECT | K::EXCEPT => {
                self.count_set_operation();
                self.level.end_expression();
            }
            // Other dialects chain these like set operations. The binder rejects them, but only after parsing.
            K::MINUS | K::PIVOT | K::UNPIVOT => self.count_set_operation(),
            K::BETWEEN => {
                chain.operators += 1;
                chain.open_betweens += 1;
            }
            K::AND if chain.open_betweens > 0 => chain.open_betweens -= 1,
            K::FROM if previous == Previous::Distinct => {}
            K::NOT | K::IS | K::LIKE | K::ILIKE | K::SIMILAR | K::IN | K::AT => {
                chain.operators += 1;
            }
            K::COLLATE | K::OPERATOR | K::OVERLAPS => chain.operators += 1,
            keyword if separates_expressions(keyword) => self.level.end_expression(),
            K::NoKeyword if word.value != "isnull" => {}
            _ => chain.keywords += 1,
        }
    }

    fn count_set_operation(&mut self) {
        // A set operation cannot occur directly inside `CASE`, so any open `CASE` was really a column label.
        self.close_cases();
        self.level.set_operations += 1;
    }

    fn open(&mut self, is_case: bool) {
        self.enclosing
            .push(std::mem::replace(&mut self.level, Level { is_case, ..Level::default() }));
    }

    fn close_cases(&mut self) {
        while self.level.is_case {
            self.close();
        }
    }

    fn close(&mut self) {
        let Some(enclosing) = self.enclosing.pop() else { return };
        let closed = std::mem::replace(&mut self.level, enclosing);
        let chain = &mut self.level.expression;
        chain.nested = chain.nested.max(closed.depth());
        // Count the brackets as an operator, because a call or a subscript adds one level to the tree.
        chain.operators += 1;
    }

    fn check(&self) -> Result<()> {
        let level = &self.level;
        Err(if self.enclosing.len() >= NESTING_MAX {
            too_complex(format!("Parentheses, brackets and CASE may nest {NESTING_MAX} deep."))
        } else if level.expression.operators > OPERATOR_CHAIN_MAX {
            too_complex(format!("An expression may chain {OPERATOR_CHAIN_MAX} operators."))
        } else if level.joins > JOIN_CHAIN_MAX || level.set_operations > JOIN_CHAIN_MAX {
            too_complex(format!("A query may chain {JOIN_CHAIN_MAX} joins or set operations."))
        } else if level.depth() > DEPTH_MAX {
            too_complex(format!(
                "Operators, joins and set operations may nest {DEPTH_MAX} deep, counted across parentheses."
            ))
        } else if level.commas >= LIST_ITEMS_MAX {
            too_large(format!("A list may have {LIST_ITEMS_MAX} items."))
        } else if self.bytes > PARSE_BYTES_MAX {
            too_large(format!("Parsing it would take more than {PARSE_BYTES_MAX} bytes of memory."))
        } else {
            return Ok(());
        })
    }
}

/// The estimated memory of the syntax nodes that a token leads to.
fn node_bytes(token: &Token, previous: Previous) -> usize {
    use Keyword as K;
    match token {
        Token::Comma | Token::RParen | Token::RBracket | Token::Period => 0,
        Token::LParen if previous == Previous::Word => CALL_BYTES,
        Token::LParen | Token::LBracket => LIST_BYTES,
        Token::SemiColon => EXPRESSION_BYTES,
        Token::Word(Word {
            keyword: K::SELECT | K::VALUES | K::TABLE | K::JOIN | K::UPDATE | K::DELETE | K::FROM,
            ..
        }) => QUERY_BYTES,
        _ => EXPRESSION_BYTES,
    }
}

/// Whether a keyword ends the expression before it. The dialect refuses to parse these as operands; otherwise a chain of
/// operators could continue through one uncounted.
pub(super) fn separates_expressions(keyword: Keyword) -> bool {
    use Keyword as K;
    matches!(keyword, K::AND | K::OR | K::SELECT | K::FROM | K::WHERE | K::ON | K::JOIN)
        || matches!(keyword, K::WHEN | K::THEN | K::ELSE | K::UNION | K::INTERSECT | K::EXCEPT)
}

/// The error for a statement that nests too deeply.
pub(crate) fn too_complex(detail: impl Into<String>) -> SqlError {
    error!(STATEMENT_TOO_COMPLEX, "stack depth limit exceeded")
        .with_detail(detail)
        .with_hint("Split the statement, or nest it less deeply.")
}

fn too_large(detail: String) -> SqlError {
    error!(PROGRAM_LIMIT_EXCEEDED, "statement is too large").with_detail(detail).with_hint(
        "Send smaller statements, pass a long list as one array parameter, or load rows with COPY.",
    )
}
