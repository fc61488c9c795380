import { CUT_MESSAGES } from './cut-messages.ts';
import { SLOW_ANSWERS } from './slow-answers.ts';
import { AWAIT_ANSWER } from './waiting.ts';

/** The end of the Lua script, whose functions it uses. Later versions load it, but never call it. */
export const BEFORE_3 = [AWAIT_ANSWER, CUT_MESSAGES, SLOW_ANSWERS].join('');
