/** A substring keeps its whole text in memory, whereas this copy is independent of it. */
export const ownCopy = (text: string): string => JSON.parse(JSON.stringify(text)) as string;
