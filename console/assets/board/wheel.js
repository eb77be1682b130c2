// Scrolling and zooming with the mouse wheel, touchpad and touch gestures.

/** @typedef {import('./board.js').Board} Board */

/** Wheel deltas of at least this size are animated over several frames. Touchpads send smaller ones. */
const STEP_MIN = 60;

/** The fraction of the remaining distance that is scrolled in each frame. */
const SHARE = 0.32;

const isCalm = matchMedia('(prefers-reduced-motion: reduce)');

/** @param {Board} board */
export function attachWheel(board) {
    const rest = { x: 0, y: 0 };
    /** @param {number} x @param {number} y */
    const scroll = (x, y) => {
        board.scale.scroll(x);
        board.sheet.top += y;
        board.moved();
    };
    board.sheet.motion = () => {
        if (!rest.x && !rest.y) return false;
        /** @param {number} left */
        const step = left => (Math.abs(left) < 2 ? left : Math.round(left * SHARE) || Math.sign(left));
        const [x, y] = [step(rest.x), step(rest.y)];
        rest.x -= x;
        rest.y -= y;
        scroll(x, y);
        return rest.x !== 0 || rest.y !== 0;
    };
    board.surface.addEventListener('wheel', event => {
        event.preventDefault();
        const unit = event.deltaMode === 1 ? board.lineHeight : event.deltaMode === 2 ? board.sheet.planHeight : 1;
        if (event.ctrlKey || event.metaKey) {
            // A touchpad pinch arrives as wheel events with Ctrl and small deltas.
            const speed = Math.abs(event.deltaY * unit) < STEP_MIN ? 90 : 360;
            const x = event.clientX - board.surface.getBoundingClientRect().left - board.headWidth;
            board.scale.zoom(Math.exp(-event.deltaY * unit / speed), Math.max(0, x));
            board.sheet.zoomed();
            board.moved();
            return;
        }
        const [x, y] = event.shiftKey && !event.deltaX ? [event.deltaY, 0] : [event.deltaX, event.deltaY];
        if (isCalm.matches || Math.max(Math.abs(x), Math.abs(y)) * unit < STEP_MIN) return scroll(x * unit, y * unit);
        rest.x += Math.round(x * unit);
        rest.y += Math.round(y * unit);
        board.sheet.request();
    }, { passive: false });
}

/**
 * Zooms and pans for a two-finger gesture.
 * @param {Board} board @param {{ x: number, y: number }[]} before @param {{ x: number, y: number }[]} after
 */
export function pinch(board, [a, b], [c, d]) {
    if (!a || !b || !c || !d) return;
    const frame = board.surface.getBoundingClientRect();
    const factor = Math.max(20, Math.abs(c.x - d.x)) / Math.max(20, Math.abs(a.x - b.x));
    const middle = (a.x + b.x) / 2 - frame.left - board.headWidth;
    board.scale.zoom(factor, middle);
    board.scale.scroll((a.x + b.x) / 2 - (c.x + d.x) / 2);
    board.sheet.top -= (c.y + d.y) / 2 - (a.y + b.y) / 2;
    board.sheet.zoomed();
    board.moved();
}

/**
 * Adds the vertical scrollbar.
 * @param {Board} board
 */
export function attachScrollbar(board) {
    const bar = document.createElement('div');
    const thumb = document.createElement('div');
    bar.className = 'scrollbar';
    bar.setAttribute('aria-hidden', 'true');
    bar.append(thumb);
    board.surface.append(bar);
    const sizes = () => {
        const { planHeight } = board.sheet;
        const all = board.layout.rows * board.lineHeight;
        const size = Math.max(28, planHeight * planHeight / Math.max(1, all));
        return { planHeight, all, size, room: planHeight - size };
    };
    const place = () => {
        const { planHeight, all, size, room } = sizes();
        bar.hidden = all <= planHeight;
        if (bar.hidden) return;
        bar.style.top = `${board.sheet.axisHeight}px`;
        bar.style.height = `${planHeight}px`;
        thumb.style.height = `${size}px`;
        thumb.style.transform = `translateY(${board.sheet.top / (all - planHeight) * room}px)`;
    };
    board.addEventListener('view', place);
    let grip = 0;
    bar.addEventListener('pointerdown', event => {
        event.stopPropagation();
        event.preventDefault();
        const own = thumb.getBoundingClientRect();
        const isOn = event.clientY >= own.top && event.clientY <= own.bottom;
        grip = isOn ? event.clientY - own.top : own.height / 2;
        bar.setPointerCapture(event.pointerId);
        move(event);
    });
    /** @param {PointerEvent} event */
    const move = event => {
        if (!bar.hasPointerCapture(event.pointerId)) return;
        event.stopPropagation();
        const { planHeight, all, room } = sizes();
        board.sheet.top = (event.clientY - grip - bar.getBoundingClientRect().top) / Math.max(1, room) * (all - planHeight);
        board.moved();
    };
    bar.addEventListener('pointermove', move);
    bar.addEventListener('pointerup', event => event.stopPropagation());
}
