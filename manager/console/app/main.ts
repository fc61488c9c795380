import { h, render } from 'preact';
import { readAddress } from './client/address.ts';
import { resumeSession } from './client/session.ts';
import { loadUser } from './client/user.ts';
import { App } from './shell/app.ts';

function arrive(): Promise<void> {
  return loadUser(() => resumeSession().finally(readAddress));
}

// A browser does not load the page again for a login's address that is pasted into an open console.
addEventListener('hashchange', () => void (/^#\w+=/.test(location.hash) && arrive()));
render(h(App, {}), document.body);
await arrive();
