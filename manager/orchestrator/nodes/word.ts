/** Returns how a suggested command names a node. A node chooses its name, and operators paste such commands into a shell. */
export function nodeWordOf(id: string, name = ''): string {
  return /^\w[\w.-]*$/.test(name) ? name : id;
}
