//! The export form of the Data page.

use std::collections::BTreeMap;

use axum::http::HeaderMap;
use maud::{Html, html};

use super::export_cookies::remembered_options;
use super::marks::{Mark, Marks};
use crate::exchange::export::PublishingOptions;
use crate::exchange::tables::exported_tables;
use crate::format::time;
use crate::sessions::AuthenticatedRequest;

const MESSAGES: &str = "/data/export/schedule.ssm";

pub(super) fn render(request: &AuthenticatedRequest, headers: &HeaderMap) -> Html {
    let button = |title: &str, name: &str, (format, label): (&str, &str)| {
        html! {
            button.main[name == "schedule" && format == "xlsx"] type="submit" formaction=(request.link(&format!("/data/export/{name}.{format}")))
                aria-label={ (title) " as " (label) } { (label) }
        }
    };
    let row = |title: &str, name: &str, other: (&str, &str)| {
        html! { li { span { (title) } (button(title, name, ("xlsx", "Excel"))) (button(title, name, other)) } }
    };
    let marks = Marks::read(request, headers);
    html! {
        form #export action=(request.link("/data/export/schedule.xlsx")) {
            input type="hidden" name="check" value="true";
            input type="hidden" name="stamps" value="true";
            div.export-filters.fields {
                label { span { "Carrier" } input name="carrier" maxlength="3" placeholder="All" autocomplete="off" spellcheck="false"; }
                label { span { "Time mode" } select name="time_mode" {
                    option value="utc" { "UTC" }
                    option value="local" { "Local time" }
                } }
                label { span { "Period from" } input type="date" name="from" title="First day of origin"; }
                label { span { "Period to" } input type="date" name="to" title="Last day of origin"; }
                @if request.scenario.is_none() { (partner(&marks)) }
                label { span { "Ferry flights (SSIM, messages)" } select name="omit_ferries" {
                    option value="false" { "Include" }
                    option value="true" { "Omit" }
                } }
            }
            (publishing(&remembered_options(request, headers)))
            ul.downloads { (row("Full schedule", "schedule", ("ssim", "SSIM"))) }
            p.quiet { "The full workbook lacks the closures. After importing it elsewhere, enter them again." }
            details #tables {
                summary { "Timetable and single tables" }
                ul.downloads { @for table in exported_tables() { (row(table.title, table.name, ("csv", "CSV"))) } }
            }
            h3 { "Changes as SSM and ASM messages" }
            @if request.scenario.is_some() { p.quiet { "Messages describe changes to the plan. Merge the scenario first." } }
            @else { (messages(request, &marks)) }
        }
    }
}

fn publishing(options: &PublishingOptions) -> Html {
    let choice = |label: &str, name: &str, current: &str, choices: &[(&str, &str)]| {
        html! {
            label { span { (label) } select name=(name) {
                @for (value, text) in choices { option value=(value) selected[*value == current] { (text) } }
            } }
        }
    };
    html! {
        details #publishing open[*options != PublishingOptions::default()] {
            summary { "Options for SSIM and messages" }
            input type="hidden" name="remember" value="true";
            div.export-filters.fields {
                label.wide {
                    span { "Configurations, for legs without filed seats" }
                    input name="configurations" value=(options.configurations) placeholder="e.g. 320=C12Y156, 321=Y220" autocomplete="off" spellcheck="false";
                }
                label.wide {
                    span { "Terminals, for legs without filed ones" }
                    input name="terminals" value=(options.terminals) placeholder="e.g. FRA=1, CDG=2F" autocomplete="off" spellcheck="false";
                }
                (choice("Status (SSIM)", "status", &options.status, &[("", "Planned"), ("confirmed", "Confirmed")]))
                (choice("E-ticketing (SSIM)", "e_ticketing", &options.e_ticketing, &[("", "Not stated"), ("true", "Yes"), ("false", "No")]))
            }
        }
    }
}

fn partner(Marks(marks): &Marks) -> Html {
    // A partner's latest mark replaces the others.
    let partners: BTreeMap<&str, bool> =
        marks.iter().rev().map(|it| (it.partner.as_str(), it.omits_ferries)).collect();
    html! {
        label { span { "Partner (SSIM, messages)" } input name="partner" list="partners" maxlength="40" placeholder="optional" autocomplete="off"; }
        datalist #partners { @for (name, omits) in partners { option value=(name) data-omit-ferries=(omits) {} } }
    }
}

fn messages(request: &AuthenticatedRequest, Marks(marks): &Marks) -> Html {
    html! {
        p.quiet { "Messages continue from the partner's previous SSIM file or messages." }
        div.export-filters.fields {
            label { span { "ASMs for days up to" } input type="date" name="asm_until" autocomplete="off"; }
            label { span { "Changes since (UTC)" } input name="since" placeholder="Previous download" title="For example, 1 Oct 2026 12:00" autocomplete="off"; }
            button type="submit" formaction=(request.link(MESSAGES)) { "Messages…" }
        }
        @if !marks.is_empty() {
            p.quiet { "Continue a download of this browser:" }
            ul { @for mark in marks { li { (continuation(request, mark)) } } }
        }
    }
}

pub(super) fn continuation(request: &AuthenticatedRequest, mark: &Mark) -> Html {
    let Mark { partner, selection: [carrier, from, to, filter], time_mode, until, .. } = mark;
    let address = request.link(MESSAGES).and([
        ("check", "true"),
        ("partner", partner),
        ("carrier", carrier),
        ("from", from),
        ("to", to),
        ("filter", filter),
        ("omit_ferries", if mark.omits_ferries { "true" } else { "false" }),
        ("time_mode", time_mode),
    ]);
    html! { a href=(address) { (title(mark)) } br; span.quiet { "sent until " (time::day(until)) " " (time::clock(until)) " UTC" } }
}

/// Names the partner and the selection of a mark.
pub(super) fn title(mark: &Mark) -> Html {
    let [carrier, from, to, filter] = &mark.selection;
    html! {
        @if !mark.partner.is_empty() { (mark.partner) ": " }
        @if mark.is_unfiltered() { "All flights" } @else if carrier.is_empty() { "Flights" } @else { (carrier) " flights" }
        @if !from.is_empty() { " from " (time::day(from)) }
        @if !to.is_empty() { " to " (time::day(to)) }
        @if !filter.is_empty() { ", filtered" }
        @if mark.omits_ferries { ", without ferry flights" }
    }
}
