import { cpSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { completionScript } from '../../machine/completion/completion.ts';
import { clientCommand } from './client-command.ts';
import { manPages } from './man-pages.ts';

const COMPLETIONS = {
  bash: { file: 'bash-completion/completions/shoal', link: 'shoald' },
  zsh: { file: 'zsh/FOLDER/_shoal' },
  fish: { file: 'fish/vendor_completions.d/shoal.fish', link: 'shoald.fish' },
} as const;

/**
 * Writes the manual pages, the completion scripts and the files for Prometheus and Grafana to a `share` folder, where Debian's
 * programs look for them. zsh has other folders in /usr/local/share than in /usr/share.
 */
export function writeSharedFiles(share: string, zshFolder = 'vendor-completions'): void {
  cpSync(join(import.meta.dirname, '../monitoring'), join(share, 'shoal'), { recursive: true });
  for (const [name, text] of Object.entries(manPages()))
    write(join(share, 'man', `man${name.slice(-1)}`, `${name}.gz`), gzipSync(text, { level: 9 }));
  for (const shell of ['bash', 'zsh', 'fish'] as const) {
    const place: { readonly file: string; readonly link?: string } = COMPLETIONS[shell];
    const path = join(share, place.file.replace('FOLDER', zshFolder));
    write(path, completionScript(shell, clientCommand()));
    // bash and fish look for a file with the name of the command.
    if (place.link !== undefined)
      symlinkSync(place.file.replace(/^.*\//, ''), join(dirname(path), place.link));
  }
}

function write(path: string, content: string | Uint8Array): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
}
