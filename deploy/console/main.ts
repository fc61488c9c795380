import { h, render } from 'preact';
import { readAddress } from './client/address.ts';
import { followFeed } from './client/live.ts';
import { resumeSession } from './client/session.ts';
import { loadUser } from './client/user.ts';

function arrive(): void {
  void loadUser(() => resumeSession().finally(readAddress));
}

// A browser does not load the page again for a login's address that is pasted into an open console.
addEventListener('hashchange', () => /^#\w+=/.test(location.hash) && arrive());
followFeed();
arrive();
// Imported last, so that the login is checked and the feed arrives while the other files load.
const { App } = await import('./shell/app.ts');
render(h(App, {}), document.body);
