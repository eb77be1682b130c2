// The entry point of the dialogs, which the board loads on first use.

export { openAssign } from './assign.js';
export { openCancel, openUnassign } from './cancel.js';
export { showConflict } from './conflict.js';
export { forLegs, openContextMenu } from './context.js';
export { openCopy, openNew, openReturn } from './create.js';
export { showStatements } from './dialog.js';
export { openEdit } from './edit.js';
export { insertFerry } from './ferry.js';
export { openMove, openSwap } from './lines.js';
export { followLink } from './link.js';
export { openPeriod } from './period.js';
export { openOutOfService } from './repair.js';
export { openRetime } from './retime.js';
export { openSeason } from './season.js';
export { openUndo } from './undo.js';
