import { BEFORE_3 } from '../before-3/script.ts';
import type { Buffers } from '../buffers.ts';
import { FORCE_CANARY, MAINTENANCE_PAGE, REFUSE, WAKE_LOG_COMMAND } from './answers.ts';
import { FORWARD_AUTH } from './forward-auth.ts';
import { READ_FORWARDED } from './forwarded.ts';
import { HOLD } from './hold.ts';
import { AWAIT_MEMORY, WIDEN_UNWATCHED_LIMITS } from './memory.ts';
import { GIVE_UP, NO_ANSWER } from './no-answer.ts';
import { NORMALIZE_PATH } from './normalize-path.ts';

export const LUA_FILE = 'actions.lua';

const PARTS = [
  REFUSE,
  GIVE_UP,
  READ_FORWARDED,
  NORMALIZE_PATH,
  FORCE_CANARY,
  MAINTENANCE_PAGE,
  FORWARD_AUTH,
  HOLD,
  AWAIT_MEMORY,
  WIDEN_UNWATCHED_LIMITS,
  NO_ANSWER,
  WAKE_LOG_COMMAND,
  BEFORE_3,
].join('');

/** Returns the script, for Lua 5.3 and 5.4. Each thread of HAProxy has its own copy. */
export function luaScript({ readBytesMax }: Buffers): string {
  return `local READ_BYTES_MAX = ${readBytesMax}\n${PARTS}`;
}
