/** Extracts the commands from the text of a next step, which is all that any release's server sends. Pure. */

export interface StepCommand {
  /** The arguments after `obstandby`, without shell quotes. */
  readonly args: readonly string[];
  /** False if the operator must replace a placeholder, such as FILE or HOST:PORT. */
  readonly isComplete: boolean;
  /** True if it must run at another site or server, which the text names. */
  readonly isElsewhere: boolean;
}

/** A quoted or plain argument. Punctuation at its end belongs to the sentence. */
const word = String.raw`(?:'[^']*'(?:\\''[^']*')*|[^\s'(]*[^\s'().,;:])`;
const command = new RegExp(`\\bobstandby((?: (?!obstandby )${word})+)`, 'g');
/** The words with which a sentence goes on after a command. */
const prose =
  /^(again|and|at|first|for|here|if|in|instead|lists|on|once|or|shows|then|there|to|until|when|with)$/;
const placeholder = /^[A-Z][A-Z_:]+(,…)?$/;

/** `tenant` is taken for an argument even if it looks like prose or a placeholder. */
export function commandsIn(text: string, tenant: string | null): StepCommand[] {
  return [...text.matchAll(command)].flatMap(([, tail = '']) => {
    const words: string[] = tail.match(new RegExp(word, 'g')) ?? [];
    const end = words.findIndex((each, index) => prose.test(each) && index !== words.indexOf(tenant ?? ''));
    const args = (end < 0 ? words : words.slice(0, end)).map(each =>
      each.startsWith("'") ? each.slice(1, -1).replaceAll(String.raw`'\''`, "'") : each,
    );
    if (args.length === 0) return [];
    return {
      args,
      isComplete: args.every(each => each === tenant || !placeholder.test(each)),
      isElsewhere: ['at', 'on', 'there'].includes(words[end] ?? ''),
    };
  });
}
