import { FORCE_CANARY, MAINTENANCE_PAGE, REFUSE } from './answers.ts';
import { FORWARD_AUTH } from './forward-auth.ts';
import { HOLD } from './hold.ts';
import { NORMALIZE_PATH } from './normalize-path.ts';

export const LUA_FILE = 'actions.lua';

/** For Lua 5.3 and 5.4. Each thread of HAProxy has its own copy. A plain request runs none of it. */
export const LUA_SCRIPT = [REFUSE, NORMALIZE_PATH, FORCE_CANARY, MAINTENANCE_PAGE, FORWARD_AUTH, HOLD].join(
  '',
);
