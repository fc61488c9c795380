export function replyFault(method: string, target: string, text: string): string | undefined;
