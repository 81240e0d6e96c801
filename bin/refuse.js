const usageExitCode = 2;

/**
 * Reports why the command cannot start.
 * @param {string} message
 * @param {string} hint
 */
export function refuse(message, hint) {
  console.error(`${message}\n  → ${hint}`);
  process.exitCode = usageExitCode;
}
