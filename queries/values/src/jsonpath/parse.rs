//! Parses a `jsonpath` by precedence climbing. The syntax is that of "jsonpath Type" and "The SQL/JSON Path Language"
//! in PostgreSQL's manual.

use super::lex::{Token, tokens};
use super::{Accessor, Binary, Method, Node, Path};
use crate::PgType;
use crate::context::Meter;
use crate::error::{Result, SqlError, error, syntax};
use crate::json::Number;
use crate::regex::{self, Options};
use crate::text::invalid_syntax;

/// The maximum nesting of filters, subscripts and operands that follow their operator. It limits the parser's recursion.
/// Parentheses do not count, because the canonical text of `a || b || c` has a pair for each operator.
const DEPTH_MAX: usize = 1000;

/// The maximum height of a path's tree, in which each operator and accessor of a chain adds a level. It limits the
/// recursion of evaluating and dropping the tree.
const HEIGHT_MAX: usize = 5000;

/// A parsed expression or predicate.
struct Tree {
    node: Node,
    /// The greatest number of operators and accessors above any operand.
    height: usize,
}

impl Tree {
    /// Creates a tree whose root is `node`. `below` is the height of its highest operand.
    fn above(below: usize, node: Node) -> Result<Self> {
        Ok(Self { node, height: raised(below)? })
    }

    /// Makes the tree the only operand of a new root.
    fn wrap(self, root: impl FnOnce(Box<Node>) -> Node) -> Result<Self> {
        Self::above(self.height, root(Box::new(self.node)))
    }
}

/// Adds a level to a height.
fn raised(height: usize) -> Result<usize> {
    if height < HEIGHT_MAX {
        return Ok(height + 1);
    }
    Err(too_complex(format!("A JSON path may chain {HEIGHT_MAX} operators and accessors.")))
}

struct Parser<'a, 'm> {
    meter: &'a mut Meter<'m>,
    text: &'a str,
    tokens: Vec<(Token, usize)>,
    at: usize,
    depth: usize,
    /// The number of enclosing filters. `@` is valid only inside one.
    filters: usize,
    /// The number of enclosing subscripts. `last` is valid only inside one.
    subscripts: usize,
}

/// Parses a jsonpath.
pub(super) fn parse(text: &str, meter: &mut Meter<'_>) -> Result<Path> {
    let tokens = tokens(text, meter)?;
    if tokens.is_empty() {
        return Err(invalid_syntax(PgType::Jsonpath, text));
    }
    let mut parser = Parser { meter, text, tokens, at: 0, depth: 0, filters: 0, subscripts: 0 };
    let strict = parser.take_word("strict");
    if !strict {
        parser.take_word("lax");
    }
    let root = parser.expression(0)?.node;
    if parser.at < parser.tokens.len() {
        return Err(parser.unexpected());
    }
    Ok(Path { strict, root })
}

fn is_predicate(node: &Node) -> bool {
    match node {
        Node::Binary(op, ..) => op.is_predicate(),
        Node::Not(_)
        | Node::IsUnknown(_)
        | Node::Exists(_)
        | Node::StartsWith(..)
        | Node::LikeRegex { .. } => true,
        _ => false,
    }
}

impl Parser<'_, '_> {
    fn peek(&self) -> Option<&Token> {
        self.tokens.get(self.at).map(|it| &it.0)
    }

    fn unexpected(&self) -> SqlError {
        let Some((token, start)) = self.tokens.get(self.at) else {
            return syntax("syntax error at end of jsonpath input");
        };
        let end = self.tokens.get(self.at + 1).map_or(self.text.len(), |it| it.1);
        let shown = match token {
            Token::Text(text) | Token::Word(text) | Token::Number(text) => text.as_str(),
            Token::Variable(_) | Token::Sign(_) => self.text[*start..end].trim_end(),
        };
        syntax(format!("syntax error at or near \"{shown}\" of jsonpath input"))
    }

    fn take(&mut self, sign: &str) -> bool {
        let found = matches!(self.peek(), Some(Token::Sign(it)) if *it == sign);
        self.at += usize::from(found);
        found
    }

    fn expect(&mut self, sign: &str) -> Result<()> {
        if self.take(sign) { Ok(()) } else { Err(self.unexpected()) }
    }

    fn is_word(&self, word: &str) -> bool {
        matches!(self.peek(), Some(Token::Word(it)) if it.eq_ignore_ascii_case(word))
    }

    fn take_word(&mut self, word: &str) -> bool {
        let found = self.is_word(word);
        self.at += usize::from(found);
        found
    }

    fn expect_word(&mut self, word: &str) -> Result<()> {
        if self.take_word(word) { Ok(()) } else { Err(self.unexpected()) }
    }

    fn expect_text(&mut self) -> Result<String> {
        let Some(Token::Text(text)) = self.peek().cloned() else { return Err(self.unexpected()) };
        self.at += 1;
        Ok(text)
    }

    /// Peeks at the next token and returns it if it is a binary operator.
    fn operator(&self) -> Option<Binary> {
        let Some(Token::Sign(sign)) = self.peek() else { return None };
        Some(match *sign {
            "||" => Binary::Or,
            "&&" => Binary::And,
            "==" => Binary::Equal,
            "!=" | "<>" => Binary::NotEqual,
            "<" => Binary::Less,
            "<=" => Binary::LessEqual,
            ">" => Binary::Greater,
            ">=" => Binary::GreaterEqual,
            "+" => Binary::Add,
            "-" => Binary::Subtract,
            "*" => Binary::Multiply,
            "/" => Binary::Divide,
            "%" => Binary::Modulo,
            _ => return None,
        })
    }

    /// Parses an expression or predicate whose operators have a precedence of at least `least`.
    fn expression(&mut self, least: u8) -> Result<Tree> {
        self.meter.step()?;
        self.depth += 1;
        if self.depth > DEPTH_MAX {
            return Err(too_complex(format!("A JSON path may be nested {DEPTH_MAX} levels deep.")));
        }

        // The contents of each leading parenthesis start with those of the next one, so they need no recursion.
        let mut parentheses = 0;
        while self.take("(") {
            parentheses += 1;
        }
        let mut left = self.operand()?;
        for _ in 0..parentheses {
            self.meter.step()?;
            left = self.operators(left, 0)?;
            self.expect(")")?;
            left = self.suffixes(left)?;
        }

        left = self.operators(left, least)?;
        self.depth -= 1;
        Ok(left)
    }

    /// Parses the operators after `left` that have a precedence of at least `least`, with their right operands.
    fn operators(&mut self, mut left: Tree, least: u8) -> Result<Tree> {
        loop {
            let takes_word = !is_predicate(&left.node) && least <= Binary::Equal.priority();
            left = if let Some(op) = self.operator().filter(|op| op.priority() >= least) {
                self.binary(left, op)?
            } else if takes_word && self.take_word("starts") {
                self.starts_with(left)?
            } else if takes_word && self.take_word("like_regex") {
                self.like_regex(left)?
            } else {
                return Ok(left);
            };
        }
    }

    /// Parses the operator `op` and its right operand.
    fn binary(&mut self, left: Tree, op: Binary) -> Result<Tree> {
        // `&&` and `||` take predicates. All other operators take values, so comparisons do not chain.
        let is_logic = matches!(op, Binary::And | Binary::Or);
        if is_logic != is_predicate(&left.node) {
            return Err(self.unexpected());
        }

        self.at += 1;
        let right = self.expression(op.priority() + 1)?;
        if is_logic != is_predicate(&right.node) {
            return Err(self.unexpected());
        }

        let node = Node::Binary(op, Box::new(left.node), Box::new(right.node));
        Tree::above(left.height.max(right.height), node)
    }

    /// Parses the rest of a predicate after `starts`.
    fn starts_with(&mut self, left: Tree) -> Result<Tree> {
        self.expect_word("with")?;
        let initial = match self.peek().cloned() {
            Some(Token::Text(text)) => Node::Text(text),
            Some(Token::Variable(name)) => Node::Variable(name),
            _ => return Err(self.unexpected()),
        };
        self.at += 1;
        left.wrap(|value| Node::StartsWith(value, Box::new(initial)))
    }

    /// Parses the rest of a predicate after `like_regex`.
    fn like_regex(&mut self, left: Tree) -> Result<Tree> {
        let pattern = self.expect_text()?;
        let flags = if self.take_word("flag") { self.expect_text()? } else { String::new() };

        self.meter.check()?;
        let options = options(&flags)?;
        regex::validate(&pattern, options, self.meter)?;
        left.wrap(|value| Node::LikeRegex { value, pattern, flags, options })
    }

    /// Parses an operand that does not start with a parenthesis.
    fn operand(&mut self) -> Result<Tree> {
        if self.take("!") {
            self.negation()
        } else if self.take("+") {
            self.signed(false)
        } else if self.take("-") {
            self.signed(true)
        } else {
            let primary = if self.take_word("exists") { self.exists() } else { self.leaf() };
            self.suffixes(primary?)
        }
    }

    fn negation(&mut self) -> Result<Tree> {
        let is_delimited = matches!(self.peek(), Some(Token::Sign("("))) || self.is_word("exists");
        if !is_delimited {
            return Err(self.unexpected());
        }
        let inner = self.expression(Binary::NONE)?;
        if is_predicate(&inner.node) { inner.wrap(Node::Not) } else { Err(self.unexpected()) }
    }

    fn signed(&mut self, negative: bool) -> Result<Tree> {
        let mut inner = self.expression(Binary::UNARY)?;
        let Node::Number(value) = inner.node else {
            return inner.wrap(|inner| Node::Sign { negative, inner });
        };
        inner.node = Node::Number(if negative { value.negated() } else { value });
        Ok(inner)
    }

    fn exists(&mut self) -> Result<Tree> {
        self.expect("(")?;
        let inner = self.expression(0)?;
        self.expect(")")?;
        inner.wrap(Node::Exists)
    }

    /// Parses an operand of one token.
    fn leaf(&mut self) -> Result<Tree> {
        let node = match self.peek().cloned() {
            Some(Token::Sign("$")) => Node::Root,
            Some(Token::Sign("@")) => {
                if self.filters == 0 {
                    return Err(syntax("@ is not allowed in root expressions"));
                }
                Node::Current
            }
            Some(Token::Text(text)) => Node::Text(text),
            Some(Token::Variable(name)) => Node::Variable(name),
            Some(Token::Number(digits)) => {
                let number = Number::read(&digits)?;
                self.meter.count(number.as_str().len())?;
                Node::Number(number)
            }
            Some(Token::Word(word)) => match word.as_str() {
                "true" => Node::Boolean(true),
                "false" => Node::Boolean(false),
                "null" => Node::Null,
                _ if word.eq_ignore_ascii_case("last") => {
                    if self.subscripts == 0 {
                        return Err(syntax("LAST is allowed only in array subscripts"));
                    }
                    Node::Last
                }
                _ => return Err(self.unexpected()),
            },
            Some(Token::Sign(_)) | None => return Err(self.unexpected()),
        };
        self.at += 1;
        Ok(Tree { node, height: 0 })
    }

    /// Parses `is unknown` or the accessors after an operand, such as `.key`, `[0]`, `?(..)` and `.size()`.
    fn suffixes(&mut self, head: Tree) -> Result<Tree> {
        if is_predicate(&head.node) && self.take_word("is") {
            self.expect_word("unknown")?;
            return head.wrap(Node::IsUnknown);
        }

        let Tree { node, mut height } = head;
        let mut steps = Vec::new();
        while let Some((step, inner_height)) = self.accessor()? {
            height = raised(height.max(inner_height))?;
            steps.push(step);
        }
        let node = if steps.is_empty() { node } else { Node::Steps(Box::new(node), steps) };
        Ok(Tree { node, height })
    }

    /// Parses an accessor, if one follows. Also returns the height of the expressions in it.
    fn accessor(&mut self) -> Result<Option<(Accessor, usize)>> {
        if self.take(".") {
            self.member().map(|member| Some((member, 0)))
        } else if self.take("[") {
            self.subscript().map(Some)
        } else if self.take("?") {
            self.filter().map(Some)
        } else {
            Ok(None)
        }
    }

    fn filter(&mut self) -> Result<(Accessor, usize)> {
        self.expect("(")?;
        self.filters += 1;
        let condition = self.expression(0)?;
        self.filters -= 1;
        if !is_predicate(&condition.node) {
            return Err(self.unexpected());
        }
        self.expect(")")?;
        Ok((Accessor::Filter(Box::new(condition.node)), condition.height))
    }

    fn member(&mut self) -> Result<Accessor> {
        if self.take("**") {
            return self.any_level();
        }
        if self.take("*") {
            return Ok(Accessor::AnyKey);
        }
        match self.peek().cloned() {
            Some(Token::Text(key)) => {
                self.at += 1;
                Ok(Accessor::Key(key))
            }
            Some(Token::Word(word)) => {
                self.at += 1;
                if !self.take("(") {
                    return Ok(Accessor::Key(word));
                }
                let Some(method) = Method::named(&word) else {
                    if word.eq_ignore_ascii_case("datetime") {
                        return Err(SqlError::unsupported(
                            "the jsonpath item method .datetime() is not supported",
                        ));
                    }
                    self.at -= 1;
                    return Err(self.unexpected());
                };
                self.expect(")")?;
                Ok(Accessor::Method(method))
            }
            _ => Err(self.unexpected()),
        }
    }

    /// Parses the optional depth range after `**`, such as `{2}` or `{2 to last}`.
    fn any_level(&mut self) -> Result<Accessor> {
        if !self.take("{") {
            return Ok(Accessor::AnyLevel { first: Some(0), last: None });
        }
        let first = self.level()?;
        let last = if self.take_word("to") { self.level()? } else { first };
        self.expect("}")?;
        Ok(Accessor::AnyLevel { first, last })
    }

    /// Parses a depth. Returns `None` for `last`.
    fn level(&mut self) -> Result<Option<u32>> {
        if self.take_word("last") {
            return Ok(None);
        }
        match self.peek() {
            Some(Token::Number(digits)) if digits.bytes().all(|it| it.is_ascii_digit()) => {
                let level = digits.parse().unwrap_or(u32::MAX - 1);
                self.at += 1;
                Ok(Some(level))
            }
            _ => Err(self.unexpected()),
        }
    }

    fn subscript(&mut self) -> Result<(Accessor, usize)> {
        if self.take("*") {
            self.expect("]")?;
            return Ok((Accessor::AnyElement, 0));
        }
        let (mut ranges, mut height) = (Vec::new(), 0);
        self.subscripts += 1;
        loop {
            let from = self.index(&mut height)?;
            let to = if self.take_word("to") { Some(self.index(&mut height)?) } else { None };
            ranges.push((from, to));
            if !self.take(",") {
                break;
            }
        }
        self.subscripts -= 1;
        self.expect("]")?;
        Ok((Accessor::Subscript(ranges), height))
    }

    /// Parses one end of a subscript's range, and raises `height` to at least its own.
    fn index(&mut self, height: &mut usize) -> Result<Node> {
        let index = self.expression(Binary::Add.priority())?;
        *height = index.height.max(*height);
        if is_predicate(&index.node) { Err(self.unexpected()) } else { Ok(index.node) }
    }
}

fn too_complex(detail: String) -> SqlError {
    error!(STATEMENT_TOO_COMPLEX, "stack depth limit exceeded")
        .with_detail(detail)
        .with_hint("Pass a long list of alternatives as a variable, as in `$ ? (@ == $list[*])`.")
}

/// Converts the flags of `like_regex` to regular expression options.
fn options(flags: &str) -> Result<Options> {
    if let Some(other) = flags.chars().find(|flag| !"ismxq".contains(*flag)) {
        return Err(syntax("invalid input syntax for type jsonpath").with_detail(format!(
            "Unrecognized flag character \"{other}\" in LIKE_REGEX predicate."
        )));
    }
    if flags.contains('x') && !flags.contains('q') {
        return Err(SqlError::unsupported(
            "XQuery \"x\" flag (expanded regular expressions) is not implemented",
        ));
    }
    Ok(Options::of_xquery(flags))
}
