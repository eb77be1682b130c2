//! A parsed statement and its location in the source text. The syntax tree is `sqlparser`'s for queries and writes, and
//! this module's for other statements.

use std::ops::Range;
use std::sync::Arc;

use rotabase_projection::memory_pool::PoolShare;
use rotabase_values::error::{SqlError, SqlState};
use sqlparser::ast;

use super::copy_options::{CopyOptions, ScheduleLoad};
use super::parse::position::Positions;
use super::parse::scan::trailing_comments;
use super::temporary::OnCommit;
use super::utility::{ExplainOptions, Utility, ViewChange};

/// A parsed statement. It is immutable and can be shared.
#[derive(Clone, Debug)]
pub struct ParsedStatement {
    pub(super) node: Node,
    pub(super) source: Source,
    /// The names in a utility statement that start with a database. Only the binder can check that database.
    pub(super) database_qualified: Vec<Vec<ast::Ident>>,
    pub(super) query_id: i64,
}

/// The text that a statement was parsed from.
#[derive(Clone, Debug)]
pub(super) struct Source {
    /// The whole query string, which may contain several statements.
    pub(super) text: Arc<str>,
    /// The byte range of this statement in `text`.
    pub(super) range: Range<usize>,
    /// Converts token locations into offsets in `text`.
    pub(super) positions: Arc<Positions>,
    /// The node's memory for the syntax trees of a long text, which is returned with the last of its statements.
    pub(super) memory: Option<Arc<PoolShare>>,
}

/// The syntax tree of a statement, before binding.
#[derive(Clone, Debug)]
pub(super) enum Node {
    Empty,
    /// A query or a write with this command tag, whose text fits a template and is therefore valid syntax.
    Unparsed(&'static str),
    Query(Box<ast::Query>),
    Insert(Box<ast::Insert>),
    Update(Box<ast::Update>),
    Delete(Box<ast::Delete>),
    Copy(Box<CopyNode>),
    Subscribe(Box<SubscribeNode>),
    Explain(ExplainOptions, Box<Node>),
    DeclareCursor(Box<DeclareNode>),
    Prepare {
        name: String,
        types: Vec<ast::DataType>,
        statement: Arc<ParsedStatement>,
    },
    Execute {
        name: String,
        arguments: Arc<Arguments>,
    },
    CreateTable(Box<TableNode>),
    CreateView(Box<ViewNode>),
    AlterView(Box<AlterViewNode>),
    Truncate(Box<TruncateNode>),
    LockTable(Vec<ast::ObjectName>),
    Call(Box<ast::Function>),
    Definition(Box<DefinitionNode>),
    Utility(Utility),
}

/// The arguments of an `EXECUTE`.
#[derive(Clone, Debug)]
pub struct Arguments {
    pub(super) expressions: Vec<ast::Expr>,
    pub(super) source: Source,
}

#[derive(Clone, Debug)]
pub(super) struct CopyNode {
    pub(super) subject: CopySubject,
    pub(super) from: bool,
    pub(super) options: CopyOptions,
    pub(super) schedule: ScheduleLoad,
    /// The options that the statement specifies and that `COPY schedule` ignores.
    pub(super) ignored_by_schedule: Vec<&'static str>,
    /// The column names of `FORCE_QUOTE`, `FORCE_NOT_NULL` and `FORCE_NULL`. The binder resolves them into `options`.
    pub(super) force: [ForceColumns; 3],
    /// `WHERE`.
    pub(super) predicate: Option<ast::Expr>,
}

/// The direction of a `COPY`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyDirection {
    /// `FROM STDIN`.
    From,
    /// `TO STDOUT`.
    To,
}

#[derive(Clone, Debug, Default)]
pub(super) enum ForceColumns {
    #[default]
    None,
    All,
    Named(Vec<ast::Ident>),
}

#[derive(Clone, Debug)]
pub(super) enum CopySubject {
    Table { name: ast::ObjectName, columns: Vec<ast::Ident> },
    Node(Box<Node>),
}

#[derive(Clone, Debug)]
pub(super) struct SubscribeNode {
    pub(super) relation: ast::ObjectName,
    pub(super) after: Option<String>,
    pub(super) since: Option<String>,
    pub(super) with_snapshot: bool,
    pub(super) until_current: bool,
    pub(super) predicate: Option<ast::Expr>,
    /// The lexical tokens of the condition as they were written, with unquoted words in lower case.
    pub(super) condition_tokens: Vec<String>,
}

#[derive(Clone, Debug)]
pub(super) struct DeclareNode {
    pub(super) name: String,
    pub(super) binary: bool,
    pub(super) scroll: Option<bool>,
    pub(super) insensitive: bool,
    pub(super) hold: bool,
    pub(super) query: Box<ast::Query>,
}

#[derive(Clone, Debug)]
pub(super) struct ViewNode {
    pub(super) name: ast::ObjectName,
    pub(super) columns: Vec<ast::Ident>,
    pub(super) replace: bool,
    pub(super) temporary: bool,
    pub(super) query: Box<ast::Query>,
    /// The query as it was written.
    pub(super) text: String,
}

/// `CREATE TEMP TABLE`.
#[derive(Clone, Debug)]
pub(super) struct TableNode {
    pub(super) name: ast::ObjectName,
    pub(super) if_not_exists: bool,
    pub(super) on_commit: OnCommit,
    pub(super) content: TableContent,
}

impl TableNode {
    pub(super) fn tag(&self) -> &'static str {
        match self.content {
            TableContent::Elements(_) => "CREATE TABLE",
            TableContent::Query { .. } => "CREATE TABLE AS",
        }
    }
}

#[derive(Clone, Debug)]
pub(super) enum TableContent {
    Elements(Vec<TableElement>),
    Query { columns: Vec<ast::Ident>, query: Box<ast::Query>, with_data: bool },
}

#[derive(Clone, Debug)]
pub(super) enum TableElement {
    Column(Box<ColumnNode>),
    /// `LIKE`, with the lower-case keywords of the included properties.
    Like(ast::ObjectName, Vec<&'static str>),
}

#[derive(Clone, Debug)]
pub(super) struct ColumnNode {
    pub(super) name: String,
    pub(super) ty: ast::DataType,
    pub(super) not_null: bool,
    /// The default, and its text as it was written.
    pub(super) default: Option<(ast::Expr, String)>,
}

/// A statement that changes the name, the owner or a comment of a view.
#[derive(Clone, Debug)]
pub(super) struct AlterViewNode {
    pub(super) tag: &'static str,
    pub(super) name: ast::ObjectName,
    pub(super) if_exists: bool,
    pub(super) change: ViewChange,
    /// The error to return if the name is not a user's view. It is set only for the forms that PostgreSQL also accepts
    /// for a table: `ALTER TABLE` and `COMMENT ON COLUMN`.
    pub(super) refusal: Option<SqlError>,
}

#[derive(Clone, Debug)]
pub(super) struct TruncateNode {
    pub(super) tables: Vec<ast::ObjectName>,
    pub(super) cascade: bool,
}

/// `CREATE` or `DROP` of a kind of object that users cannot create or drop, such as a table. The outcome depends only
/// on whether the object exists.
#[derive(Clone, Debug)]
pub(super) struct DefinitionNode {
    pub(super) kind: &'static ObjectKind,
    /// Whether the statement has `IF EXISTS` or `IF NOT EXISTS`.
    pub(super) conditional: bool,
    pub(super) definition: Definition,
    /// The error to return if the statement would have to create or drop an object.
    pub(super) refusal: SqlError,
}

#[derive(Clone, Debug)]
pub(super) enum Definition {
    /// `table` is set only for an index.
    Create {
        name: ast::ObjectName,
        table: Option<ast::ObjectName>,
    },
    Drop {
        names: Vec<ast::ObjectName>,
        cascade: bool,
    },
    DropOfTable {
        name: String,
        table: ast::ObjectName,
    },
    DropFunctions(Vec<DroppedFunction>),
}

#[derive(Clone, Debug)]
pub(super) struct DroppedFunction {
    pub(super) name: ast::ObjectName,
    /// The argument types, or `None` if the statement has no argument list.
    pub(super) arguments: Option<Vec<ArgumentType>>,
}

#[derive(Clone, Debug)]
pub(super) struct ArgumentType {
    pub(super) ty: ast::DataType,
    /// Whether the type is written as an identifier rather than with SQL keywords.
    pub(super) named: bool,
}

/// A kind of object that `CREATE` and `DROP` recognise.
#[derive(Debug)]
pub(super) struct ObjectKind {
    /// The command tag of `CREATE`.
    pub(super) create: &'static str,
    /// The command tag of `DROP`, which ends with the keywords that introduce this kind.
    pub(super) drop: &'static str,
    /// The name of this kind in messages.
    pub(super) noun: &'static str,
    pub(super) class: ObjectClass,
    /// The SQLSTATE for an object that does not exist.
    pub(super) missing: SqlState,
}

/// The namespace in which an object's name is looked up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ObjectClass {
    Relation,
    Schema,
    Extension,
    Type,
    Function,
    /// Objects that belong to a table, such as triggers. None exist.
    OfTable,
    /// Other objects that are identified by name only. None exist.
    Named,
}

impl ParsedStatement {
    pub(super) fn new(node: Node, source: Source, query_id: i64) -> Self {
        Self { node, source, database_qualified: Vec::new(), query_id }
    }
    /// The statement as it was written, without the semicolon.
    pub fn text(&self) -> &str {
        &self.source.text[self.source.range.clone()]
    }

    /// Like [`Self::text`], with the trailing comments, in which tracing libraries identify the request.
    pub fn commented_text(&self) -> &str {
        let Source { text, range, .. } = &self.source;
        &text[range.start..range.end + trailing_comments(&text[range.end..]).len()]
    }

    /// Returns a hash that is equal for statements that differ only in literals, comments and layout.
    pub fn query_id(&self) -> i64 {
        self.query_id
    }

    /// Whether the statement is a `COPY (SUBSCRIBE …)`, which runs until it is cancelled.
    pub fn is_subscription(&self) -> bool {
        let Node::Copy(copy) = &self.node else { return false };
        matches!(&copy.subject, CopySubject::Node(node) if matches!(**node, Node::Subscribe(_)))
    }

    /// Returns the statement's byte range in the text that it was parsed from.
    pub fn range(&self) -> Range<usize> {
        self.source.range.clone()
    }

    /// Whether the statement has only whitespace and comments.
    pub fn is_empty(&self) -> bool {
        matches!(self.node, Node::Empty)
    }

    /// Whether the statement is `COMMIT`, `ROLLBACK` or `ROLLBACK TO`, which may run in a failed transaction.
    pub fn ends_failed_transaction(&self) -> bool {
        matches!(
            self.node,
            Node::Utility(
                Utility::Commit { .. } | Utility::Rollback { .. } | Utility::RollbackTo(_)
            )
        )
    }

    /// Returns the command tag without binding the statement. For `EXECUTE`, this is not the tag of the prepared
    /// statement.
    pub fn tag(&self) -> &'static str {
        match &self.node {
            Node::Empty => "",
            Node::Unparsed(tag) => tag,
            Node::Query(query) => query_tag(query),
            Node::Insert(_) => "INSERT",
            Node::Update(_) => "UPDATE",
            Node::Delete(_) => "DELETE",
            Node::Copy(_) => "COPY",
            Node::Subscribe(_) => "SUBSCRIBE",
            Node::Explain(..) => "EXPLAIN",
            Node::DeclareCursor(_) => "DECLARE CURSOR",
            Node::Prepare { .. } => "PREPARE",
            Node::Execute { .. } => "EXECUTE",
            Node::CreateTable(table) => table.tag(),
            Node::CreateView(_) => "CREATE VIEW",
            Node::AlterView(alter) => alter.tag,
            Node::Truncate(_) => "TRUNCATE TABLE",
            Node::LockTable(_) => "LOCK TABLE",
            Node::Call(_) => "CALL",
            Node::Definition(definition) => match definition.definition {
                Definition::Create { .. } => definition.kind.create,
                _ => definition.kind.drop,
            },
            Node::Utility(utility) => utility.tag(),
        }
    }

    /// Returns whether each duration in the statement's literals, parameters and casts needs a unit.
    pub fn requires_units(&self) -> bool {
        requires_units(&self.node)
    }

    /// Classifies the statement for the `log_statement` setting. A SELECT is [`Effect::None`] even if its `WITH` clause
    /// modifies data, and so is `EXECUTE` (see [`Self::executes`]).
    pub fn effect(&self) -> Effect {
        effect(&self.node)
    }

    /// Returns the direction if this is a `COPY`.
    pub fn copy_direction(&self) -> Option<CopyDirection> {
        let Node::Copy(copy) = &self.node else { return None };
        Some(if copy.from { CopyDirection::From } else { CopyDirection::To })
    }

    /// Whether the statement is a definition that can only affect temporary relations.
    pub fn defines_temporary(&self) -> bool {
        match &self.node {
            Node::CreateTable(_) => true,
            Node::CreateView(view) => view.temporary,
            Node::Definition(definition) => definition.kind.noun == "table",
            _ => false,
        }
    }

    /// Returns the name of the prepared statement if this is an `EXECUTE`.
    pub fn executes(&self) -> Option<&str> {
        match &self.node {
            Node::Execute { name, .. } => Some(name),
            _ => None,
        }
    }

    /// The statement, if it needs no binding.
    pub fn utility(&self) -> Option<&Utility> {
        match &self.node {
            Node::Utility(utility) => Some(utility),
            _ => None,
        }
    }
}

/// The kind of stored state that a statement changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effect {
    /// The statement changes no stored state.
    None,
    /// The statement changes rows.
    Change,
    /// The statement changes roles, grants or views.
    Definition,
}

/// Returns the command tag of a `Query` node, which is also how `sqlparser` represents a write with a `WITH` clause.
fn query_tag(query: &ast::Query) -> &'static str {
    match &*query.body {
        ast::SetExpr::Insert(_) => "INSERT",
        ast::SetExpr::Update(_) => "UPDATE",
        ast::SetExpr::Delete(_) => "DELETE",
        _ => "SELECT",
    }
}

/// Returns whether a statement can store a duration: it is a CALL or a CREATE TABLE, or contains a write.
pub(super) fn requires_units(node: &Node) -> bool {
    match node {
        Node::Query(query) => contains_write(query),
        Node::Explain(_, explained) => requires_units(explained),
        Node::Unparsed(tag) => *tag != "SELECT",
        Node::Insert(_) | Node::Update(_) | Node::Delete(_) => true,
        _ => matches!(node, Node::Call(_) | Node::CreateTable(_)),
    }
}

fn contains_write(query: &ast::Query) -> bool {
    let mut ctes = query.with.iter().flat_map(|with| &with.cte_tables);
    query_tag(query) != "SELECT"
        || ctes.any(|cte| contains_write(&cte.query))
        || matches!(&*query.body, ast::SetExpr::Query(inner) if contains_write(inner))
}

fn effect(node: &Node) -> Effect {
    match node {
        Node::Query(query) if query_tag(query) == "SELECT" => Effect::None,
        Node::Query(_) | Node::Insert(_) | Node::Update(_) | Node::Delete(_) => Effect::Change,
        Node::Unparsed(tag) if *tag != "SELECT" => Effect::Change,
        Node::Truncate(_) | Node::Call(_) => Effect::Change,
        Node::Copy(copy) if copy.from => Effect::Change,
        Node::Explain(options, explained) if options.analyze => effect(explained),
        Node::Prepare { statement, .. } => statement.effect(),
        Node::CreateView(_) | Node::AlterView(_) | Node::Definition(_) => Effect::Definition,
        Node::CreateTable(_) => Effect::Definition,
        Node::Utility(utility) if utility.writes() => Effect::Definition,
        _ => Effect::None,
    }
}
