import htm from 'htm';
import { type ComponentChildren, h } from 'preact';

/** What a component returns. A text in it is always shown as text. */
export type Content = ComponentChildren;

type Html = (strings: TemplateStringsArray, ...values: unknown[]) => Content;

/**
 * The tag for elements. Write components as `h(Part, props)`, because the compiler does not look into templates. The
 * package's types describe its CommonJS build, but browsers load the ES module.
 */
export const html = (htm as unknown as { bind(create: typeof h): Html }).bind(h);
