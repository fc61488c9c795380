import * as ts from 'typescript/sync';

/** The part of JSON Schema that the declared types need. */
export interface Schema {
  readonly $ref?: string;
  readonly type?: string;
  readonly description?: string;
  readonly enum?: readonly unknown[];
  readonly anyOf?: readonly Schema[];
  readonly items?: Schema;
  readonly prefixItems?: readonly Schema[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
  readonly additionalProperties?: Schema;
}

export const REFERENCE = '#/components/schemas/';

const PRIMITIVES = [
  [ts.TypeFlags.StringLike, 'string'],
  [ts.TypeFlags.NumberLike, 'number'],
  [ts.TypeFlags.BooleanLike, 'boolean'],
  [ts.TypeFlags.Null, 'null'],
] as const;

/** Describes types of TypeScript as schemas. Objects allow further fields, because later releases may add some. */
export class Schemas {
  /** The interfaces, by name. */
  readonly named = new Map<string, Schema>();
  readonly #checker: ts.Checker;
  readonly #types = new Map<string, ts.Type>();

  constructor(checker: ts.Checker) {
    this.#checker = checker;
  }

  of(type: ts.Type): Schema {
    const checker = this.#checker;
    if (type.isUnionType())
      return this.#union(type.getTypes().filter(({ flags }) => !(flags & ts.TypeFlags.Undefined)));
    if (type.isStringLiteralType() || type.isNumberLiteralType()) return { enum: [type.value] };
    const parts = type.isIntersectionType() ? type.getTypes() : [type];
    const primitive = PRIMITIVES.find(([flag]) => parts.some(({ flags }) => flags & flag));
    if (primitive !== undefined) return { type: primitive[1] };
    if (type.flags & ts.TypeFlags.Unknown) return {};
    const items = (): Schema[] =>
      checker.getTypeArguments(type as ts.TypeReference).map((each) => this.of(each));
    if (checker.isTupleType(type)) return { type: 'array', prefixItems: items() };
    if (checker.isArrayType(type)) return { type: 'array', items: items()[0] ?? {} };
    return type.isClassOrInterface() ? this.#reference(type) : this.object(type);
  }

  object(type: ts.Type): Schema {
    const fields = type.getProperties();
    const [index] = this.#checker.getIndexInfosOfType(type);
    const required = fields.filter(({ flags }) => !(flags & ts.SymbolFlags.Optional)).map(({ name }) => name);
    const properties = fields.map((field) => [
      field.name,
      { ...this.of(this.#checker.getTypeOfSymbol(field)), ...this.described(field) },
    ]);
    return {
      type: 'object',
      ...(fields.length > 0 && { properties: Object.fromEntries(properties) }),
      ...(required.length > 0 && { required }),
      ...(index && { additionalProperties: this.of(index.valueType) }),
    };
  }

  described(symbol: ts.Symbol): Pick<Schema, 'description'> {
    const description = symbol.getDocumentationComment(this.#checker).replaceAll('\n', ' ');
    return description === '' ? {} : { description };
  }

  #union(types: readonly ts.Type[]): Schema {
    const all = [
      ...new Map(types.map((type) => this.of(type)).map((each) => [JSON.stringify(each), each])).values(),
    ];
    const words = all.flatMap((each) => each.enum ?? []);
    const anyOf = [...(words.length > 0 ? [{ enum: words }] : []), ...all.filter((each) => !each.enum)];
    return anyOf.length === 1 ? (anyOf[0] as Schema) : { anyOf };
  }

  #reference(type: ts.InterfaceType): Schema {
    const symbol = type.getSymbol() as ts.Symbol;
    const { name } = symbol;
    if ((this.#types.get(name) ?? type) !== type)
      throw new Error(`two types of the API are named ${name}: rename one`);
    if (!this.#types.has(name)) {
      this.#types.set(name, type);
      this.named.set(name, { ...this.described(symbol), ...this.object(type) });
    }
    return { $ref: `${REFERENCE}${name}` };
  }
}
