// Shows the results of editing in the status bar, with a distinct style for each kind of result.

/** @typedef {import('../board/board.js').Board} Board */
/** @typedef {{ name: string, run: () => void }} Offer */

/**
 * Shows a message with buttons. After a click on one of them, the board has the focus again.
 * @param {Board} board
 * @param {'success'|'warning'|'error'} tone
 * @param {string} text
 * @param {Offer[]} [offers]
 * @param {unknown} [subject]
 */
export function report(board, tone, text, offers = [], subject = null) {
    board.say(
        text,
        offers.map(({ name, run }) => ({
            name,
            run: () => {
                board.surface.focus({ preventScroll: true });
                run();
            },
        })),
        subject,
    );
    board.parts.status.dataset.tone = tone;
}
