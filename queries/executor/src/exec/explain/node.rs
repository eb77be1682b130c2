//! Describes individual plan nodes with PostgreSQL's node titles and properties.

use super::expression::{expression, set_call, sort_keys};
use super::names::{NameContext, Names};
use crate::exec::operators::join::condition::{JoinCondition, Role};
use crate::names::{qualified, quote};
use crate::plan::{Expr, JoinKind, Plan, PlanNode, ScanAccess, SetCall, SetOperationKind, walk};
use crate::relation::{Relation, RelationSchema};

/// A named property of a node, such as `Filter` or `Sort Key`.
pub(super) type Property = (&'static str, PropertyValue);

/// The value of a [`Property`].
#[derive(Clone, Debug)]
pub(super) enum PropertyValue {
    Text(String),
    List(Vec<String>),
}

/// The title, attributes and properties that `EXPLAIN` shows for a node.
#[derive(Debug, Default)]
pub(super) struct NodeDescription {
    /// The title in the text format, such as `Hash Left Join` or `Index Scan using legs_pkey on legs`.
    pub(super) title: String,
    /// The `Node Type` in the structured formats, such as `Hash Join` or `Index Scan`.
    pub(super) node_type: String,
    /// The other parts of the title as separate fields for the structured formats, such as `Index Name`.
    pub(super) attributes: Vec<(&'static str, String)>,
    pub(super) properties: Vec<Property>,
    /// Whether the node's last input is the inner side of a join.
    pub(super) joins: bool,
    /// Whether the node's inputs have the `Parent Relationship` `Member`, as the inputs of `Append` do.
    pub(super) appends: bool,
}

impl NodeDescription {
    /// Creates a node that has only a title.
    pub(super) fn plain(title: &str) -> Self {
        Self::titled(title.to_owned(), title)
    }

    /// Creates the `ModifyTable` node of a write statement.
    pub(super) fn command(command: &str, table: &RelationSchema, verbose: bool) -> Self {
        let title = format!("{command} on {}", table_name(table, verbose));
        let shape = Self::titled(title, "ModifyTable").with("Operation", command);
        let shape = shape.with("Relation Name", &table.name);
        let shape = if verbose { shape.with("Schema", table.schema) } else { shape };
        shape.with("Alias", &table.name)
    }

    fn titled(title: String, node_type: &str) -> Self {
        Self { title, node_type: node_type.to_owned(), ..Self::default() }
    }

    fn with(mut self, attribute: &'static str, value: &str) -> Self {
        self.attributes.push((attribute, value.to_owned()));
        self
    }

    fn with_property(mut self, property: &'static str, value: String) -> Self {
        self.properties.push((property, PropertyValue::Text(value)));
        self
    }

    fn with_list(mut self, property: &'static str, values: Vec<String>) -> Self {
        self.properties.push((property, PropertyValue::List(values)));
        self
    }
}

/// Describes one plan node, without its children.
pub(super) fn node(plan: &Plan, around: NameContext<'_>) -> NodeDescription {
    match &plan.node {
        PlanNode::Scan { relation, access, filter, .. } => {
            let column = |name: &str| around.aliases.column(plan, name);
            let mut shape = scan(&**relation, access, &column, around);
            let alias = around.aliases.get(plan);
            if alias != relation.schema().name {
                shape.title = format!("{} {}", shape.title, quote(alias));
            }
            shape = shape.with("Alias", alias);
            let names = Names::read(plan, around);
            if let Some(filter) =
                filter.as_ref().and_then(|it| without_index_condition(it, &shape, &names))
            {
                shape = shape.with_property("Filter", expression(&filter, &names));
            }
            shape
        }
        PlanNode::Values(rows) if rows.len() == 1 => NodeDescription::plain("Result"),
        PlanNode::Values(_) => {
            NodeDescription::titled("Values Scan on \"*VALUES*\"".to_owned(), "Values Scan")
                .with("Alias", "*VALUES*")
        }
        PlanNode::ProjectSet { .. } => NodeDescription::plain("ProjectSet"),
        PlanNode::Join { left, right, kind, on, lateral } => {
            join(left, right, *kind, on.as_ref(), *lateral, around)
        }
        PlanNode::Aggregate { input, group, grouping_sets, .. } => {
            aggregate(&Names::of(input, around), group, grouping_sets)
        }
        PlanNode::Window { .. } => NodeDescription::plain("WindowAgg"),
        PlanNode::Sort { input, keys } => NodeDescription::plain("Sort")
            .with_list("Sort Key", sort_keys(keys, &Names::of(input, around))),
        PlanNode::Limit { .. } => NodeDescription::plain("Limit"),
        PlanNode::Distinct { input, on: None } => hashed(Names::of(input, around).columns),
        PlanNode::Distinct { .. } => NodeDescription::plain("Unique"),
        PlanNode::SetOperation { kind: SetOperationKind::Union, all: true, .. } => {
            NodeDescription { appends: true, ..NodeDescription::plain("Append") }
        }
        PlanNode::SetOperation { kind: SetOperationKind::Union, left, .. } => {
            NodeDescription { appends: true, ..hashed(Names::of(left, around).columns) }
        }
        PlanNode::SetOperation { kind, all, .. } => {
            let kind = if *kind == SetOperationKind::Except { "Except" } else { "Intersect" };
            let command = format!("{kind}{}", if *all { " All" } else { "" });
            let shape = NodeDescription::titled(format!("HashSetOp {command}"), "SetOp");
            NodeDescription { appends: true, ..shape }
                .with("Strategy", "Hashed")
                .with("Command", &command)
        }
        PlanNode::Project { .. } | PlanNode::Filter { .. } | PlanNode::With { .. } => {
            NodeDescription::plain("Result")
        }
        PlanNode::CteScan { name, .. } => {
            let (title, alias) = (format!("CTE Scan on {}", quote(name)), around.aliases.get(plan));
            let title = if alias == &**name { title } else { format!("{title} {}", quote(alias)) };
            NodeDescription::titled(title, "CTE Scan").with("CTE Name", name).with("Alias", alias)
        }
        PlanNode::RecursiveUnion { .. } => {
            NodeDescription { appends: true, ..NodeDescription::plain("Recursive Union") }
        }
        PlanNode::FunctionScan { calls, .. } => function_scan(calls, around),
    }
}

fn function_scan(calls: &[SetCall], around: NameContext<'_>) -> NodeDescription {
    let names: Vec<&str> = calls.iter().map(|call| call.function.name).collect();
    let names = names.join(", ");
    let shape = NodeDescription::titled(format!("Function Scan on {names}"), "Function Scan");
    let shape = shape.with("Function Name", &names);
    if !around.aliases.verbose {
        return shape;
    }
    let none = Names::none(around);
    let calls: Vec<String> = calls.iter().map(|call| set_call(call, &none)).collect();
    shape.with_property("Function Call", calls.join(", "))
}

fn hashed(keys: Vec<String>) -> NodeDescription {
    let shape = NodeDescription::titled("HashAggregate".to_owned(), "Aggregate");
    shape.with("Strategy", "Hashed").with_list("Group Key", keys)
}

fn scan(
    relation: &dyn Relation,
    access: &ScanAccess,
    column: &dyn Fn(&str) -> String,
    around: NameContext<'_>,
) -> NodeDescription {
    let schema = relation.schema();
    let table = table_name(schema, around.aliases.verbose);
    let no_row = &Names::none(around);
    let shape = match access {
        ScanAccess::Full => NodeDescription::titled(format!("Seq Scan on {table}"), "Seq Scan"),
        // PostgreSQL has no such node. It returns a maintained row count without reading rows.
        ScanAccess::Count => NodeDescription::titled(format!("Row Count of {table}"), "Row Count"),
        ScanAccess::Index { index, prefix, lower, upper, backward, .. } => {
            let names = |place: usize| column(index_column(schema, *index, place));
            let bounds = [lower.as_ref(), upper.as_ref()];
            let mut conditions = equalities(&names, prefix, no_row);
            conditions.extend(comparisons(&names(prefix.len()), bounds, no_row));
            with_conditions(index_scan(schema, *index, *backward, &table), &conditions)
        }
        ScanAccess::IndexAny { index, keys, lower, upper, .. } => {
            let name = |place: usize| column(index_column(schema, *index, place));
            let mut conditions =
                vec![format!("({} = ANY ({}))", name(0), expression(keys, no_row))];
            conditions.extend(comparisons(&name(1), [lower.as_ref(), upper.as_ref()], no_row));
            with_conditions(index_scan(schema, *index, false, &table), &conditions)
        }
    };
    let may_be_whole = !matches!(access, ScanAccess::Full) && access.may_be_whole();
    let shape = if may_be_whole {
        shape.with_property("Or Seq Scan", "if the index finds many rows".to_owned())
    } else {
        shape
    };
    let shape = shape.with("Relation Name", &schema.name);
    if around.aliases.verbose { shape.with("Schema", schema.schema) } else { shape }
}

/// Returns the part of a filter that the node's `Index Cond` does not already show.
fn without_index_condition(
    filter: &Expr,
    shape: &NodeDescription,
    names: &Names<'_>,
) -> Option<Expr> {
    let mut conjuncts = walk::conjuncts(filter.clone());
    let condition = shape.properties.iter().find(|(name, _)| *name == INDEX_CONDITION);
    if let Some((_, PropertyValue::Text(shown))) = condition {
        conjuncts.retain(|it| !shown.contains(&expression(it, names)));
    }
    walk::conjunction(conjuncts)
}

/// Returns the table name that follows `on`. `VERBOSE` qualifies it with its schema.
fn table_name(schema: &RelationSchema, verbose: bool) -> String {
    if verbose { qualified(schema.schema, &schema.name) } else { quote(&schema.name) }
}

fn index_scan(
    schema: &RelationSchema,
    index: usize,
    backward: bool,
    table: &str,
) -> NodeDescription {
    let name = schema.indexes.get(index).map_or("?", |index| index.name);
    let (word, direction) = if backward { (" Backward", "Backward") } else { ("", "Forward") };
    NodeDescription::titled(format!("Index Scan{word} using {name} on {table}"), "Index Scan")
        .with("Scan Direction", direction)
        .with("Index Name", name)
}

fn index_column(schema: &RelationSchema, index: usize, place: usize) -> &str {
    let column = schema.indexes.get(index).and_then(|index| index.columns.get(place));
    column.and_then(|column| schema.columns.get(*column)).map_or("?", |column| &column.name)
}

const INDEX_CONDITION: &str = "Index Cond";

fn with_conditions(shape: NodeDescription, conditions: &[String]) -> NodeDescription {
    match conditions {
        [] => shape,
        [condition] => shape.with_property(INDEX_CONDITION, condition.clone()),
        several => shape.with_property(INDEX_CONDITION, format!("({})", several.join(" AND "))),
    }
}

fn equalities(column: &dyn Fn(usize) -> String, prefix: &[Expr], names: &Names<'_>) -> Vec<String> {
    let equality = |(place, value)| format!("({} = {})", column(place), expression(value, names));
    prefix.iter().enumerate().map(equality).collect()
}

fn comparisons(column: &str, bounds: [Option<&(Expr, bool)>; 2], names: &Names<'_>) -> Vec<String> {
    let mut conditions = Vec::new();
    for (bound, word) in bounds.into_iter().zip([">", "<"]) {
        if let Some((bound, included)) = bound {
            let equal = if *included { "=" } else { "" };
            conditions.push(format!("({column} {word}{equal} {})", expression(bound, names)));
        }
    }
    conditions
}

fn join(
    left: &Plan,
    right: &Plan,
    kind: JoinKind,
    on: Option<&Expr>,
    lateral: bool,
    around: NameContext<'_>,
) -> NodeDescription {
    let (left_names, right_names) = (Names::of(left, around), Names::of(right, around));
    let names = Names::of(left, around).and(Names::of(right, around));
    let word = if kind == JoinKind::Inner { String::new() } else { format!(" {kind:?}") };
    let shown = |condition: Option<Expr>| condition.map(|it| expression(&it, &names));
    let (hashed, range, filter) = if lateral {
        (None, None, shown(on.cloned()))
    } else {
        let condition = JoinCondition::split(on, left.columns.len());
        let keys = condition.single().into_iter();
        let keys: Vec<String> = keys
            .flat_map(|search| search.left_keys.iter().zip(&search.right_keys))
            .map(|(left, right)| {
                format!("({} = {})", expression(left, &left_names), expression(right, &right_names))
            })
            .collect();
        let hashed = match keys.len() {
            0 => shown(condition.conjunction(|role| role == Role::Alternatives)),
            1 => Some(keys.concat()),
            _ => Some(format!("({})", keys.join(" AND "))),
        };
        let range = shown(condition.conjunction(|role| matches!(role, Role::Range { .. })));
        (hashed, range, shown(condition.conjunction(|role| role == Role::Filter)))
    };
    let shape = if hashed.is_some() {
        NodeDescription::titled(format!("Hash{word} Join"), "Hash Join")
    } else {
        let word = if word.is_empty() { word } else { format!("{word} Join") };
        NodeDescription::titled(format!("Nested Loop{word}"), "Nested Loop")
    };
    let shape = NodeDescription { joins: true, ..shape.with("Join Type", &format!("{kind:?}")) };
    let properties = [("Hash Cond", hashed), ("Range Cond", range), ("Join Filter", filter)];
    properties.into_iter().fold(shape, |shape, (name, value)| match value {
        Some(value) => shape.with_property(name, value),
        None => shape,
    })
}

fn aggregate(names: &Names<'_>, group: &[Expr], grouping_sets: &[Vec<usize>]) -> NodeDescription {
    if group.is_empty() {
        return NodeDescription::plain("Aggregate").with("Strategy", "Plain");
    }
    let keys = |set: &[usize]| -> Vec<String> {
        let keys = set.iter().filter_map(|place| group.get(*place));
        let keys: Vec<String> = keys.map(|key| expression(key, names)).collect();
        if keys.is_empty() { vec!["()".to_owned()] } else { keys }
    };
    let (title, strategy) = if grouping_sets.len() > 1 {
        ("MixedAggregate", "Mixed")
    } else {
        ("HashAggregate", "Hashed")
    };
    let mut shape =
        NodeDescription::titled(title.to_owned(), "Aggregate").with("Strategy", strategy);
    shape.properties.extend(grouping_sets.iter().map(|set| {
        let name =
            if grouping_sets.len() > 1 && !set.is_empty() { "Hash Key" } else { "Group Key" };
        (name, PropertyValue::List(keys(set)))
    }));
    shape
}
