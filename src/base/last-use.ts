/**
 * Marks a PRAGMA or a BEGIN after which its sender gives up the session, as a libSQL stream that closes and a
 * call of the client library do. The server can then refuse a setting that no later statement would have. The
 * mark is a comment.
 */
export const lastUseMark = '/*obstandby last use*/';
