//! The help page for keyboard shortcuts, opened with `?`.

use axum::response::Response;
use maud::html;

use super::common::{Reader, layout};

type Keys = &'static [(&'static [&'static str], &'static str)];

/// The shortcuts of the board. All sections after the first edit the schedule.
const BOARD: [(&str, Keys); 3] = [
    (
        "Navigate",
        &[
            (&["←", "→"], "previous, next leg in the row"),
            (&["↑", "↓"], "nearest leg in the adjacent row"),
            (&["N", "P"], "next, previous violation"),
            (&["/"], "find a flight, airport, aircraft, rotation or day"),
            (&["F"], "filter"),
            (&["G"], "go to a day"),
            (&["PgUp", "PgDn"], "scroll rows"),
            (&["Home"], "today"),
            (&["1", "…", "5"], "a day, three days, a week, a month, the season"),
            (&["0"], "fit the selection"),
            (&["+", "−"], "zoom in, out"),
            (&["Z"], "time zone"),
            (&["H"], "leg history"),
            (&["L"], "show as a table"),
        ],
    ),
    (
        "Edit",
        &[
            (&["Shift ←", "Shift →"], "select a range"),
            (&[",", "."], "5 minutes earlier, later"),
            (&["Enter"], "save; open leg details"),
            (&["Esc"], "cancel"),
            (&["W"], "select the round trip"),
            (&["I"], "new leg or series"),
            (&["V"], "add return flight"),
            (&["E"], "edit"),
            (&["C"], "copy"),
            (&["Del"], "cancel leg or series"),
            (&["T"], "retime"),
            (&["M"], "assign to aircraft"),
            (&["X"], "swap aircraft from this leg"),
            (&["O", "Shift O"], "unassign the legs, their series"),
            (&["Shift P", "Shift U"], "pin, unpin the legs"),
            (&["R"], "assign rotation to aircraft"),
            (&["Y"], "insert ferry flight"),
            (&["B"], "plan season"),
            (&["K"], "new maintenance period"),
            (&["A"], "take out of service"),
            (&["Shift F10"], "context menu"),
            (&["Ctrl Z"], "undo"),
            (&["Ctrl Shift Z"], "redo"),
        ],
    ),
    (
        "Drag",
        &[
            (&["Ctrl"], "change time and aircraft together"),
            (&["Alt"], "snap to single minutes"),
            (&["Row header"], "assign its rotation to an aircraft"),
            (&["Esc"], "cancel the drag"),
        ],
    ),
];

const PAGES: (&str, Keys) = (
    "Other pages",
    &[
        (&["N", "P"], "next, previous row"),
        (&["Enter"], "open the row"),
        (&["/"], "find"),
        (&["Ctrl Enter"], "run the statement"),
        (&["?"], "keyboard shortcuts"),
    ],
);

pub(super) async fn page(Reader(request): Reader) -> Response {
    let may_edit = request.rights("legs").await.is_ok_and(|it| it.update);
    let board = if may_edit { &BOARD[..] } else { &BOARD[..1] };
    let body = html! {
        main.page.keys data-part {
            h1 { "Keyboard shortcuts" }
            div.columns {
                @for (title, keys) in board.iter().copied().chain([PAGES]) {
                    section {
                        h2 { (title) }
                        dl {
                            @for (keys, what) in keys {
                                div { dt { @for key in *keys { kbd { (key) } " " } } dd { (what) } }
                            }
                        }
                    }
                }
            }
        }
    };
    layout::page(&request, "/keys", "Keyboard shortcuts", html! {}, body).await
}
