import { basename, dirname } from 'node:path';
import { completionScript } from '../../machine/completion/completion.ts';
import { type Content, type Files, gzipped, type Tree } from '../tree.ts';
import { clientCommand } from './client-command.ts';
import { manPages } from './man-pages.ts';

const COMPLETIONS = {
  bash: { file: 'bash-completion/completions/shoal', link: 'shoald' },
  zsh: { file: 'zsh/FOLDER/_shoal' },
  fish: { file: 'fish/vendor_completions.d/shoal.fish', link: 'shoald.fish' },
} as const;

/**
 * Returns the manual pages, the completion scripts and the files for Prometheus and Grafana in a `share` folder, where Debian's
 * programs look for them. zsh has other folders in /usr/local/share than in /usr/share.
 */
export function sharedFiles(program: Files, zshFolder = 'vendor-completions'): Tree {
  const share = new Map<string, Content>();
  for (const [path, content] of program)
    if (path.startsWith('deploy/package/monitoring/')) share.set(`shoal/${basename(path)}`, content);
  for (const [name, text] of Object.entries(manPages()))
    share.set(`man/man${name.slice(-1)}/${name}.gz`, gzipped(text));
  for (const shell of ['bash', 'zsh', 'fish'] as const) {
    const place: { readonly file: string; readonly link?: string } = COMPLETIONS[shell];
    const path = place.file.replace('FOLDER', zshFolder);
    share.set(path, Buffer.from(completionScript(shell, clientCommand())));
    // bash and fish look for a file with the name of the command.
    if (place.link !== undefined) share.set(`${dirname(path)}/${place.link}`, { linkTo: basename(path) });
  }
  return share;
}
