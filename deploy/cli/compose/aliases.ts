import type { Document, Node } from 'yaml';
import { invalid } from '#proto/base/errors.ts';
import { loadYaml } from './yaml.ts';

/* Aliases of aliases multiply, so a few hundred bytes of YAML can keep Compose busy for hours. */

/** What the aliases of one file may stand for. Each run of Compose takes about 2 s for that many values. */
const VALUES_MAX = 250_000;
const CHARS_MAX = 20_000_000;

/** Keys, lists and mappings count as values, too. */
interface Size {
  readonly values: number;
  readonly chars: number;
}

const NOTHING: Size = { values: 0, chars: 0 };

/** Throws INVALID_ARGUMENT if the aliases of a file stand for too much. Expands none of them. */
export function checkAliases(file: string, documents: readonly Document[]): void {
  const { values, chars } = aliasedSize(documents);
  if (values <= VALUES_MAX && chars <= CHARS_MAX) return;
  const excess = values > VALUES_MAX ? `${VALUES_MAX} values` : `${CHARS_MAX} characters`;
  throw invalid(
    `the YAML aliases in ${file} expand to more than ${excess}: nest fewer aliases (*name), or make their anchors smaller`,
  );
}

function aliasedSize(documents: readonly Document[]): Size {
  const { isAlias, isCollection, isNode, isPair, isScalar } = loadYaml();
  const anchors = new Map<string, Node>();
  // A node that contains its own alias has no size yet. Compose reports that cycle.
  const sizes = new Map<Node | undefined, Size>();
  let aliased = NOTHING;
  const measure = (node: unknown): Size => {
    if (isPair(node)) return sum(measure(node.key), measure(node.value));
    if (isAlias(node)) {
      const size = sizes.get(anchors.get(node.source)) ?? NOTHING;
      aliased = sum(aliased, size);
      return size;
    }
    if (!isNode(node)) return NOTHING;
    if (node.anchor) anchors.set(node.anchor, node);
    const own = { values: 1, chars: isScalar(node) ? (node.source?.length ?? 0) : 0 };
    const size = (isCollection(node) ? node.items : []).map(measure).reduce(sum, own);
    if (node.anchor) sizes.set(node, size);
    return size;
  };
  for (const { contents } of documents) measure(contents);
  return aliased;
}

function sum(a: Size, b: Size): Size {
  return { values: a.values + b.values, chars: a.chars + b.chars };
}
