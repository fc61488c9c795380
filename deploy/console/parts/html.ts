import htm from 'htm';
import { type ComponentChildren, h } from 'preact';
import { escapeOf } from '../model/format.ts';

/** What a component returns. A text in it is always shown as text. */
export type Content = ComponentChildren;

type Html = (strings: TemplateStringsArray, ...values: unknown[]) => Content;

/** The characters that change the direction of all text after them (Unicode TR 9), also of Shoal's own words. */
const OVERRIDES = /[\u202a-\u202e\u2066-\u2069]/g;

function withoutOverrides(child: Content): Content {
  if (Array.isArray(child)) return child.map(withoutOverrides);
  return typeof child === 'string' ? child.replace(OVERRIDES, escapeOf) : child;
}

function element(tag: string, attributes: object | null, ...children: Content[]): Content {
  return h(tag, attributes, ...children.map(withoutOverrides));
}

/**
 * The tag for elements. Write components as `h(Part, props)`, because the compiler does not look into templates. The
 * package's types describe its CommonJS build, but browsers load the ES module.
 */
export const html = (htm as unknown as { bind(create: typeof element): Html }).bind(element);
