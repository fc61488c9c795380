/** A service with its aliases on each of its networks. */
export interface NamedService {
  readonly name: string;
  readonly stack: string | undefined;
  readonly networks: readonly { readonly target: string; readonly aliases?: readonly string[] | undefined }[];
}

/** A name of a stack's service that also belongs to services outside the stack, on a network that the stack uses. */
export interface NameClash<Service> {
  /** In lower case. */
  readonly name: string;
  readonly network: string;
  readonly own: Service;
  readonly others: readonly Service[];
  /** The stack's services that get one of `others` for the name, because they have no network in common with `own`. */
  readonly misled: readonly Service[];
}

/** Returns the clashes between the aliases of one stack's services and the names of all `outside` it. */
export function nameClashes<Service extends NamedService>(
  ofStack: readonly Service[],
  outside: readonly Service[],
): NameClash<Service>[] {
  const networks = new Set(ofStack.flatMap((service) => service.networks.map(({ target }) => target)));
  return [...networks].flatMap((network) => {
    const holders = Map.groupBy(
      outside.flatMap((service) => namesOn(service, network).map((name) => ({ name, service }))),
      ({ name }) => name,
    );
    return ofStack.flatMap((own) =>
      aliasesOf(own).flatMap((name) => {
        const others = holders.get(name)?.map(({ service }) => service);
        if (others === undefined) return [];
        const misled = ofStack.filter((asker) => isOn(asker, network) && !findsIn(ofStack, asker, name));
        return { name, network, own, others, misled };
      }),
    );
  });
}

function isOn({ networks }: NamedService, network: string): boolean {
  return networks.some(({ target }) => target === network);
}

function findsIn(ofStack: readonly NamedService[], asker: NamedService, name: string): boolean {
  return asker.networks.some(({ target }) =>
    ofStack.some((service) => namesOn(service, target).includes(name)),
  );
}

function aliasesOf({ networks }: NamedService): string[] {
  return inLowerCase(networks.flatMap(({ aliases = [] }) => aliases));
}

function namesOn({ name, networks }: NamedService, network: string): string[] {
  const attachments = networks.filter(({ target }) => target === network);
  return inLowerCase(attachments.flatMap(({ aliases = [] }) => [name, ...aliases]));
}

function inLowerCase(names: readonly string[]): string[] {
  return [...new Set(names.map((name) => name.toLowerCase()))];
}
