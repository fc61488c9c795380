import { FORCE_CANARY, MAINTENANCE_PAGE, REFUSE, SLOW_ANSWERS, WAKE_LOG_COMMAND } from './answers.ts';
import { CUT_MESSAGES } from './cut-messages.ts';
import { FORWARD_AUTH } from './forward-auth.ts';
import { READ_FORWARDED } from './forwarded.ts';
import { HOLD } from './hold.ts';
import { GIVE_UP, NO_ANSWER } from './no-answer.ts';
import { NORMALIZE_PATH } from './normalize-path.ts';

export const LUA_FILE = 'actions.lua';

/** For Lua 5.3 and 5.4. Each thread of HAProxy has its own copy. */
export const LUA_SCRIPT = [
  REFUSE,
  GIVE_UP,
  READ_FORWARDED,
  NORMALIZE_PATH,
  FORCE_CANARY,
  MAINTENANCE_PAGE,
  FORWARD_AUTH,
  HOLD,
  NO_ANSWER,
  CUT_MESSAGES,
  SLOW_ANSWERS,
  WAKE_LOG_COMMAND,
].join('');
