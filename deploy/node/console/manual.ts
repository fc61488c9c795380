import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Marked } from 'marked';
import { ASSETS } from './modules.ts';
import { htmlPage } from './site.ts';

const ROOT = join(import.meta.dirname, '../../..');

const markdown = new Marked({
  renderer: {
    // The manual's links expect the anchors that GitHub makes.
    heading({ text, tokens, depth }) {
      const anchor = text
        .toLowerCase()
        .replaceAll(/[^\w -]/g, '')
        .replaceAll(' ', '-');
      return `<h${depth} id="${anchor}">${this.parser.parseInline(tokens)}</h${depth}>\n`;
    },
    // Packages have no pictures.
    image: () => '',
  },
});

/** Returns the pages of the installed manual as HTML, by URL. They keep their paths and names, so that their links work. */
export async function manualPages(): Promise<ReadonlyMap<string, () => Promise<string>>> {
  const names = await readdir(join(ROOT, 'docs'), { recursive: true });
  const paths = [
    'CHANGELOG.md',
    'SECURITY.md',
    ...names.filter((name) => name.endsWith('.md')).map((name) => `docs/${name}`),
  ];
  return new Map(paths.map((path) => [`${ASSETS}${path}`, () => pageOf(path)]));
}

async function pageOf(path: string): Promise<string> {
  const body = await markdown.parse(await readFile(join(ROOT, path), 'utf8'));
  return htmlPage({ title: 'Shoal manual', body: `<main class="manual">${body}</main>` });
}
