//! The help page for keyboard shortcuts, opened with `?`.

use axum::response::Response;
use maud::html;

use super::{Reader, frame};

type Keys = &'static [(&'static [&'static str], &'static str)];

const BOARD: [(&str, Keys); 3] = [
    (
        "Go",
        &[
            (&["←", "→"], "next leg of the line"),
            (&["↑", "↓"], "nearest leg of the next line"),
            (&["N", "P"], "next, previous violation"),
            (&["/"], "find a flight, airport, airplane, rotation, or day"),
            (&["F"], "filter"),
            (&["G"], "go to a day"),
            (&["PgUp", "PgDn"], "lines"),
            (&["Home"], "today"),
            (&["1", "…", "5"], "a day, three days, a week, a month, the season"),
            (&["0"], "all that is picked"),
            (&["+", "−"], "closer, farther"),
            (&["Z"], "time zone"),
            (&["L"], "the same as a table"),
        ],
    ),
    (
        "Change",
        &[
            (&["Shift ←", "Shift →"], "pick a range"),
            (&[",", "."], "5 minutes earlier, later"),
            (&["Enter"], "store; open the card"),
            (&["Esc"], "give up"),
            (&["T"], "re-time"),
            (&["M"], "move to a line"),
            (&["X"], "swap from here"),
            (&["O"], "to the open legs"),
            (&["H"], "history of the leg"),
            (&["Ctrl Z"], "undo"),
            (&["Ctrl Shift Z"], "redo"),
        ],
    ),
    (
        "Drag",
        &[
            (&["Ctrl"], "change time and line together"),
            (&["Alt"], "by single minutes"),
            (&["Esc"], "put it back"),
        ],
    ),
];

const PAGES: (&str, Keys) = (
    "Other pages",
    &[
        (&["N", "P"], "next, previous row"),
        (&["Enter"], "open it"),
        (&["/"], "find"),
        (&["Ctrl Enter"], "run the statement"),
        (&["?"], "these keys"),
    ],
);

pub(super) async fn page(Reader(visit): Reader) -> Response {
    let body = html! {
        main.page.keys data-part {
            h1 { "Keys" }
            div.columns {
                @for (title, keys) in BOARD.into_iter().chain([PAGES]) {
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
    frame::page(&visit, "/keys", "Keys", html! {}, body).await
}
