/** Converts an archive location as users write it to the URI that `archive/store/location.ts` parses. */

export const locationForms = 'an absolute path, file:///directory or s3://bucket/prefix';

const escape = (text: string, characters: RegExp): string => text.replaceAll(characters, encodeURIComponent);

/** A URI without white space; null if the text names no location. The result converts to itself. */
export function locationUri(text: string): string | null {
  const given = text.trim();
  if (/^\/[^/]/.test(given)) {
    // A path has no escapes, but it may be followed by parameters.
    const queryAt = /\?\w+=|$/.exec(given)?.index;
    return `file://${escape(given.slice(0, queryAt), /[\s%?]/g)}${escape(given.slice(queryAt), /\s/g)}`;
  }
  // `file://dir/x` is left out: it names a host called dir.
  const uri = given.replace(/^file:(\/\/(localhost)?\/|\/(?!\/))/i, 'file:///').replace(/^s3:/i, 's3:');
  return /^(file:\/\/\/|s3:\/\/)./s.test(uri) ? escape(uri, /\s/g) : null;
}

/** The same for two locations that differ only in how they are accessed. A valid one gives no credentials. */
export function placeOf(location: string): string {
  const [place = '', ...parameters] = (locationUri(location) ?? location.trim()).split(/[?&]/);
  const endpoint = parameters.find(each => /^(endpoint|host)=/.test(each)) ?? '';
  return `${place.replace(/^file:\/\/|\/$/g, '')} ${endpoint}`;
}
