import { PACKAGE_DATE } from './deb-format.ts';
import { type Files, fileIn, gzipped } from './tree.ts';

export const PROGRAM = 'usr/lib/shoal';
const MANIFEST = /^(node_modules\/(?:@[^/]+\/)?[^/]+)\/package\.json$/;
const LICENSE_FILE = /^(licen[sc]e|copying)[^/]*$/i;
/** Lines such as `Copyright (c) 2014 Jane Doe`; license texts also have other lines that begin with this word. */
const COPYRIGHT_LINE = /^\W*copyright\b.*(\d{4}|\(c\)).*$/gim;

export function template(program: Files, name: string): Buffer {
  return fileIn(program, `deploy/package/debian/${name}`);
}

export function versionOf(program: Files): string {
  return (JSON.parse(fileIn(program, 'package.json').toString()) as Manifest).version;
}

/** Returns what Debian expects in /usr/share/doc and /usr/share/lintian, by paths below /usr/share. */
export function debianDocs(program: Files, modules: Files): Files {
  const packages = [...modules.keys()].flatMap((path) => MANIFEST.exec(path)?.[1] ?? []);
  const copyrights = [
    template(program, 'copyright').toString(),
    ...packages.map((path) => copyrightOf(modules, path)),
  ];
  return new Map([
    ['doc/shoal/CHANGELOG.md.gz', gzipped(fileIn(program, 'CHANGELOG.md'))],
    ['doc/shoal/changelog.gz', gzipped(changelog(program))],
    ['doc/shoal/copyright', Buffer.from(copyrights.join('\n'))],
    ['lintian/overrides/shoal', template(program, 'lintian-overrides')],
  ]);
}

function changelog(program: Files): string {
  const version = versionOf(program);
  const maintainer = /^Maintainer: (.*)$/m.exec(template(program, 'control').toString())?.[1];
  return `shoal (${version}) unstable; urgency=medium

  * Release ${version}: see /usr/share/doc/shoal/CHANGELOG.md.gz

 -- ${maintainer}  ${PACKAGE_DATE.toUTCString().replace('GMT', '+0000')}
`;
}

/** Returns the paragraph of the copyright file for an npm package. */
function copyrightOf(modules: Files, path: string): string {
  const { license, author } = JSON.parse(fileIn(modules, `${path}/package.json`).toString()) as Manifest;
  const file = modules
    .keys()
    .find((each) => each.startsWith(`${path}/`) && LICENSE_FILE.test(each.slice(path.length + 1)));
  const text = file === undefined ? '' : fileIn(modules, file).toString();
  const owners = text
    .match(COPYRIGHT_LINE)
    ?.map((line) => line.replace(/^\W*copyright[\s:]*(\(c\))?/i, '').trim());
  const fallback = typeof author === 'string' ? author : (author?.name ?? 'its authors');
  return `Files: ${PROGRAM}/${path}/*
Copyright: ${[...new Set(owners ?? [fallback])].join('\n ')}
License: ${license}
 The text is in ${file === undefined ? 'the package to which this one belongs' : `/${PROGRAM}/${file}`}.
`;
}

interface Manifest {
  readonly version: string;
  readonly license: string;
  readonly author?: string | { readonly name: string };
}
