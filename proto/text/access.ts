import type { HoldingView, RightsView } from '../api/access.ts';

/** Returns a text such as `deployer in shop, viewer in all projects`. */
export function rolesText({ Administrator, Grants }: RightsView): string {
  const roles = Grants.map(({ Project, Role }) => `${Role} in ${Project === '*' ? 'all projects' : Project}`);
  return [...(Administrator ? ['administrator'] : []), ...roles].join(', ') || 'none';
}

/** Whether another user can take it over. */
export function canPass({ Kind }: HoldingView): boolean {
  return Kind === 'token' || Kind === 'socket';
}

const WORDS: Readonly<Record<HoldingView['Kind'], string>> = {
  token: 'the token',
  socket: 'the socket of service',
  invitation: 'the invitation for',
  certificate: 'a login as',
  session: 'a browser session as',
  link: 'a login link as',
};

/** Returns a text such as `the token ci (deployer in shop)`. */
export function holdingText(holding: HoldingView): string {
  const roles = canPass(holding) ? ` (${rolesText(holding)})` : '';
  return `${WORDS[holding.Kind]} ${holding.Name.replace(/^token:/, '')}${roles}`;
}
