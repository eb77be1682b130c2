//! Assembles the lines of messages into instructions. Lines are recognised by their form, not by their position.

use std::collections::BTreeMap;

use super::dates::{MessageOptions, resembles_date};
use super::envelope::{self, InputLine, MessageText};
use super::error::{Cause, MessageErrorKind, MessagesRefused};
use super::instruction::{Action, DatePeriod, Instruction, Kind};
use super::syntax;
use crate::error::ERRORS_MAX;
use crate::value::TimeMode;

/// The maximum number of legs of one flight.
const FLIGHT_LEGS_MAX: usize = 99;

/// The maximum number of lines in one sub-message.
const SUB_MESSAGE_LINES_MAX: usize = 10_000;

/// The content of an input.
#[derive(Debug, Default)]
pub struct Messages {
    /// The actions that change the schedule, in input order.
    pub instructions: Vec<Instruction>,
    /// The message number and the code of each ACK, NAC and RSD. These change nothing.
    pub ignored: Vec<(usize, &'static str)>,
    /// The first line of the skipped message that a NAC repeats, by the number of the NAC.
    pub repeated: BTreeMap<usize, u64>,
    /// The number and text of the first [`ERRORS_MAX`] lines that were read as the continuation of an `SI` remark.
    pub remark_lines: Vec<(u64, String)>,
    /// The number of all such lines.
    pub remark_line_count: usize,
}

/// Parses any number of SSM and ASM messages, with or without envelopes.
pub fn parse_messages(input: &[u8], options: MessageOptions) -> Result<Messages, MessagesRefused> {
    let lines = envelope::lines(input);
    let (heading, texts) = envelope::messages(&lines);
    let mut parser = Parser { options, number: 1, ..Parser::default() };
    match heading.first() {
        Some(first) if texts.is_empty() => {
            parser.fail(first.number, Cause::syntax("the input has no line SSM or ASM"));
        }
        _ => parser.check_envelope(heading),
    }
    let mut is_repeated = false;
    for text in &texts {
        if std::mem::take(&mut is_repeated) {
            parser.messages.repeated.insert(parser.number - 1, text.line);
            continue;
        }
        is_repeated = parser.message(text);
        parser.number += 1;
    }
    if parser.refused.count > 0 { Err(parser.refused) } else { Ok(parser.messages) }
}

#[derive(Default)]
struct Parser {
    options: MessageOptions,
    /// The number of the current message.
    number: usize,
    messages: Messages,
    refused: MessagesRefused,
}

fn words(line: &InputLine) -> Vec<&str> {
    line.text.split(' ').collect()
}

/// Returns the action of a line that starts with an action code.
fn action(line: &InputLine) -> Option<Action> {
    line.text.split(' ').next().and_then(Action::of_code)
}

/// Returns whether a line is an action, and cannot be free text that starts with the same word.
fn is_bare_action(line: &InputLine) -> bool {
    let rest = line.text.split_once(' ').map_or("", |(_, rest)| rest);
    action(line).is_some() && (rest.is_empty() || rest.split('/').all(|word| word.len() == 4))
}

fn is_remark(line: &InputLine) -> bool {
    line.text == "SI" || line.text.starts_with("SI ")
}

/// Returns whether a line is a message reference, such as `01OCT00017E001/PLAN`.
fn is_reference(line: &InputLine) -> bool {
    let own = line.text.split('/').next().unwrap_or_default();
    line.text != "//" && (own.is_empty() || (resembles_date(own) && !own.contains(' ')))
}

impl Parser {
    fn fail(&mut self, line: u64, cause: Cause) {
        self.refused.add(cause.at(self.number, line));
    }

    /// Rejects an action in an envelope, because it belongs to a message whose first line is missing or mistyped.
    fn check_envelope(&mut self, lines: &[InputLine]) {
        if let Some(line) = lines.iter().find(|line| is_bare_action(line)) {
            self.fail(line.number, Cause::syntax("the action is not preceded by SSM or ASM"));
        }
    }

    /// Parses one message. Returns whether it is a NAC that repeats the next message.
    fn message(&mut self, text: &MessageText<'_>) -> bool {
        let (mode, mut rest) = match text.body.split_first() {
            Some((first, rest)) if first.text == "LT" => (TimeMode::Local, rest),
            Some((first, rest)) if first.text == "UTC" => (TimeMode::Utc, rest),
            _ => (TimeMode::Utc, text.body),
        };
        if rest.first().is_some_and(is_reference) {
            rest = &rest[1..];
        }
        if let Some((_, reasons)) =
            rest.split_first().filter(|it| action(it.0) == Some(Action::Nac))
        {
            self.messages.ignored.push((self.number, Action::Nac.code()));
            let repeated = reasons.iter().find(|line| {
                is_bare_action(line) || is_reference(line) || matches!(&*line.text, "UTC" | "LT")
            });
            self.messages.repeated.extend(repeated.map(|line| (self.number, line.number)));
            return repeated.is_none() && !text.is_terminated();
        }
        if rest.first().and_then(action) == Some(Action::Ack) {
            self.messages.ignored.push((self.number, Action::Ack.code()));
            return false;
        }
        let mut has_action = false;
        while let Some((first, following)) = rest.split_first() {
            let ends = |line: &InputLine| line.text == "//" || is_bare_action(line);
            let own;
            (own, rest) =
                following.split_at(following.iter().position(ends).unwrap_or(following.len()));
            if first.text == "//" {
                rest = following;
            } else if is_remark(first) {
                self.remark(own, rest.first());
            } else {
                has_action = true;
                let (own, remark) =
                    own.split_at(own.iter().position(is_remark).unwrap_or(own.len()));
                if let Err(cause) = self.sub_message((text.kind, mode), first, own) {
                    self.fail(first.number, cause);
                }
                if !remark.is_empty() {
                    self.remark(remark, rest.first());
                }
            }
        }
        if !has_action {
            self.fail(text.line, Cause::syntax("the message has no action"));
        }
        self.check_envelope(text.trailer);
        false
    }

    /// Records the `lines` of a remark that lack `SI`, because they may be a mistyped sub-message. Rejects an action
    /// as the `next` line, because it may be free text or belong to a message with a mistyped heading.
    fn remark(&mut self, lines: &[InputLine], next: Option<&InputLine>) {
        /// The maximum number of characters that are kept of a line.
        const QUOTED_MAX: usize = 70;
        for line in lines.iter().filter(|line| !is_remark(line)) {
            self.messages.remark_line_count += 1;
            if self.messages.remark_lines.len() < ERRORS_MAX {
                self.messages
                    .remark_lines
                    .push((line.number, line.text.chars().take(QUOTED_MAX).collect()));
            }
        }
        if let Some(line) = next.filter(|line| is_bare_action(line)) {
            let expected = "a line //, SSM or ASM between an SI remark and the next action";
            self.fail(line.number, Cause::invalid("line", &line.text, expected));
        }
    }

    /// Parses a sub-message. Returns the error of the action line, and records those of other lines.
    fn sub_message(
        &mut self,
        (kind, mode): (Kind, TimeMode),
        first: &InputLine,
        lines: &[InputLine],
    ) -> Result<(), Cause> {
        let (action, withdraws_ad_hoc) = action_line(first, kind)?;
        let [flight_line, lines @ ..] = lines else {
            return Err(Cause::syntax(format!("{} needs a flight line", action.code())));
        };
        if lines.len() > SUB_MESSAGE_LINES_MAX {
            return Err(Cause::syntax(format!(
                "more than {SUB_MESSAGE_LINES_MAX} lines follow the action"
            )));
        }
        let flight_text = joined_designator(&flight_line.text);
        let flight_words: Vec<&str> = flight_text.split(' ').collect();
        let flight = match syntax::designator(flight_words[0].split('/').next().unwrap_or_default())
        {
            Ok(flight) => flight,
            Err(cause) => {
                self.fail(flight_line.number, cause);
                return Ok(());
            }
        };
        let current = Instruction {
            message: self.number,
            line: first.number,
            kind,
            mode,
            action,
            withdraws_ad_hoc,
            flight,
            periods: Vec::new(),
            revised_periods: Vec::new(),
            stations: Vec::new(),
            renumbered: None,
            equipment: None,
            legs: Vec::new(),
            elements: Vec::new(),
            segments: Vec::new(),
        };
        let mut parsed = SubMessage { options: self.options, groups: Vec::new(), current };
        let errors_before = self.refused.count;
        if let Err(cause) = parsed.flight_line(&flight_words) {
            self.fail(flight_line.number, cause);
        }
        for line in lines {
            if let Err(cause) = parsed.line(line) {
                self.fail(line.number, cause);
            }
        }
        if action == Action::Rsd {
            self.messages.ignored.push((self.number, action.code()));
        } else if self.refused.count == errors_before {
            self.messages.instructions.append(&mut parsed.finish()?);
        }
        Ok(())
    }
}

/// Parses an action line into the action and whether it has `XASM`.
fn action_line(line: &InputLine, kind: Kind) -> Result<(Action, bool), Cause> {
    let expected = format!("an action of an {}, such as NEW, CNL or TIM", kind.code());
    let invalid = || Cause::invalid("action", &line.text, &expected);
    let action = action(line).filter(|it| it.is_allowed_in(kind)).ok_or_else(invalid)?;
    if matches!(action, Action::Ack | Action::Nac) {
        return Err(Cause::syntax(format!("{} cannot follow another action", action.code())));
    }
    match (kind, &words(line)[1..]) {
        (_, []) => Ok((action, false)),
        (Kind::Ssm, ["XASM"]) => Ok((action, true)),
        (Kind::Asm, [reasons]) if reasons.split('/').any(|reason| reason == "RTNS") => {
            let text = "the reason RTNS (return to the normal schedule) is not supported";
            Err(Cause(MessageErrorKind::ReturnToNormal, text.to_owned()))
        }
        (Kind::Asm, [reasons]) if *reasons != "XASM" && is_bare_action(line) => Ok((action, false)),
        _ => Err(invalid()),
    }
}

/// Removes the blank from a typed designator such as `X1 83`, and pads its number.
fn joined_designator(text: &str) -> String {
    match text.split_once(' ') {
        Some((carrier, rest)) if matches!(carrier.len(), 2 | 3) => {
            let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
            format!("{carrier}{}{rest}", "0".repeat(3_usize.saturating_sub(digits)))
        }
        _ => text.to_owned(),
    }
}

/// A sub-message whose lines are being read.
struct SubMessage {
    options: MessageOptions,
    /// The completed groups of periods and legs.
    groups: Vec<Instruction>,
    current: Instruction,
}

impl SubMessage {
    /// Reads the flight line after its designator.
    fn flight_line(&mut self, words: &[&str]) -> Result<(), Cause> {
        let it = &mut self.current;
        let invalid = |expected| Cause::invalid("flight line", &words.join(" "), expected);
        let date = words[0].split_once('/').map(|(_, date)| date);
        if it.kind == Kind::Ssm {
            let has_period = words.get(1).is_some_and(|word| resembles_date(word));
            let (own, elements) = syntax::split_elements(words, if has_period { 4 } else { 1 })?;
            it.elements = elements;
            return match (it.action, has_period) {
                _ if date.is_some() => Err(invalid("no date after the designator of an SSM")),
                (Action::Rev, true) => {
                    self.options.period(&own[1..], false).map(|period| it.periods.push(period))
                }
                (Action::Rev, false) => Err(invalid("the present period after the designator")),
                (_, true) => self.period_line(&own[1..]),
                (_, false) if own.len() == 1 => Ok(()),
                (_, false) => Err(invalid("only data elements after the designator")),
            };
        }
        let date = date.ok_or_else(|| invalid("a designator and a date, such as RB083/02NOV26"))?;
        let date = self.options.flight_date(date)?;
        it.periods.push(DatePeriod::single(date));
        let (own, elements) = syntax::split_elements(words, 1)?;
        it.elements = elements;
        for word in &own[1..] {
            match word.split_once('/') {
                _ if syntax::resembles_stations(word) && it.stations.is_empty() => {
                    it.stations = syntax::stations(word)?;
                }
                Some((flight, new_date)) if it.action == Action::Flt && it.renumbered.is_none() => {
                    let days = self.options.flight_date(new_date)? - date;
                    it.renumbered = Some((syntax::designator(flight)?, days));
                }
                _ => return Err(invalid("only a leg list and data elements after the date")),
            }
        }
        Ok(())
    }

    fn line(&mut self, line: &InputLine) -> Result<(), Cause> {
        let words = words(line);
        let (it, first) = (&mut self.current, words[0]);
        let is_leg = syntax::resembles_call(first)
            && words.get(1).is_some_and(|it| syntax::resembles_call(it));
        let designator = syntax::designator(first.split('/').next().unwrap_or_default()).ok();
        let designator = designator.filter(|_| !is_leg);
        if it.kind == Kind::Ssm && it.action == Action::Flt && designator.is_some() {
            if it.renumbered.replace((syntax::designator(first)?, 0)).is_some() {
                return Err(Cause::syntax("FLT has more than one new designator"));
            }
            it.elements.append(&mut syntax::split_elements(&words, 1)?.1);
        } else if it.kind == Kind::Asm && designator.is_some() && first.contains('/') {
            return Err(Cause::unconfirmed("more than one flight line under one action"));
        } else if it.kind == Kind::Ssm && resembles_date(first) {
            self.period_line(&words)?;
        } else if syntax::resembles_equipment(first) {
            let is_single = matches!(it.action, Action::Eqt | Action::Con);
            if it.equipment.replace(syntax::equipment(&words)?).is_some() && is_single {
                return Err(Cause::syntax(format!(
                    "{} has more than one equipment line",
                    it.action.code()
                )));
            }
        } else if syntax::resembles_stations(first) {
            let (own, mut elements) = syntax::split_elements(&words, 1)?;
            if !std::mem::replace(&mut it.stations, syntax::stations(&own.join(" "))?).is_empty() {
                return Err(Cause::syntax("the action has more than one leg list"));
            }
            it.elements.append(&mut elements);
        } else if syntax::resembles_segment(first) {
            it.segments.push(syntax::segment(&line.text)?);
        } else if syntax::resembles_call(first) {
            let mut leg = syntax::leg(&words, it.kind)?;
            leg.equipment.clone_from(&it.equipment);
            it.legs.push(leg);
        } else {
            let expected = "a period, equipment, leg, leg list or segment line";
            return Err(Cause::invalid("line", &line.text, expected));
        }
        Ok(())
    }

    fn period_line(&mut self, words: &[&str]) -> Result<(), Cause> {
        let it = &mut self.current;
        if matches!(it.action, Action::Skd | Action::Rsd) {
            if words.len() > 2 {
                let expected = "a first date and an optional last date, without days";
                return Err(Cause::invalid("period", &words.join(" "), expected));
            }
            it.periods.push(self.options.range(words[0], words.get(1).copied())?);
            return Ok(());
        }
        let (own, elements) = syntax::split_elements(words, 3)?;
        let adds_dates = matches!(it.action, Action::New | Action::Rev);
        let period = DatePeriod { elements, ..self.options.period(own, adds_dates)? };
        if it.action == Action::Rev {
            it.revised_periods.push(period);
            return Ok(());
        }
        let has_own_equipment =
            matches!(it.action, Action::Eqt | Action::Con) && it.equipment.is_some();
        if !it.periods.is_empty() && (!it.legs.is_empty() || has_own_equipment) {
            let segments = std::mem::take(&mut it.segments);
            self.groups.push(it.clone());
            (it.periods, it.legs, it.stations, it.segments) =
                (Vec::new(), Vec::new(), Vec::new(), segments);
            it.equipment.take_if(|_| has_own_equipment);
        }
        it.periods.push(period);
        Ok(())
    }

    /// Returns one instruction per group. Segment lines apply to all groups.
    fn finish(mut self) -> Result<Vec<Instruction>, Cause> {
        for group in &mut self.groups {
            group.segments.clone_from(&self.current.segments);
        }
        self.groups.push(self.current);
        self.groups.iter().try_for_each(check_complete)?;
        Ok(self.groups)
    }
}

/// Checks that an instruction has the lines that its action needs.
fn check_complete(it: &Instruction) -> Result<(), Cause> {
    use Action::{Adm, Cnl, Con, Eqt, Flt, New, Rev, Rpl, Rrt, Tim};
    let code = it.action.code();
    let has_elements = !(it.elements.is_empty() && it.segments.is_empty())
        || it.periods.iter().any(|period| !period.elements.is_empty())
        || it.equipment.is_some()
        || !it.legs.is_empty();
    let missing = match it.action {
        _ if it.periods.is_empty() => "a period line",
        New | Rpl | Rrt | Flt if !it.stations.is_empty() => {
            return Err(Cause::unconfirmed(&format!("{code} with a leg list")));
        }
        Cnl if it.kind == Kind::Ssm && !(it.stations.is_empty() && it.legs.is_empty()) => {
            return Err(Cause::syntax(
                "CNL in an SSM cancels all legs, so it cannot name single legs",
            ));
        }
        _ if it.legs.len() > FLIGHT_LEGS_MAX => {
            return Err(Cause::syntax(format!("the flight has more than {FLIGHT_LEGS_MAX} legs")));
        }
        New | Rpl | Rrt | Tim if it.legs.is_empty() => "a leg line",
        New | Rpl if it.legs.iter().any(|leg| leg.equipment.is_none()) => {
            "an equipment line before its legs"
        }
        Eqt | Con if it.equipment.is_none() => "an equipment line",
        Flt if it.renumbered.is_none() => "the new flight designator",
        Rev if it.revised_periods.is_empty() => "a line with the new period",
        Adm if !has_elements => "a data element",
        _ => return Ok(()),
    };
    Err(Cause::syntax(format!("{code} needs {missing}")))
}
