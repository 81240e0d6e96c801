/** `obstandby dashboard`: prints a URL that logs one browser in to a server's dashboard. */
import type { CliCommand } from '../cli-command.ts';
import { withTarget } from '../command.ts';
import { makeOutputPrivate } from '../private-output.ts';

export function addDashboard(program: CliCommand): void {
  withTarget(program.command('dashboard'))
    .description("Print a one-time login URL for the server's dashboard")
    .examples('dashboard --config site-b.yaml')
    .runOnServer(async ({ api, output }) => {
      makeOutputPrivate();
      const login = await api.loginUrl();
      output.note(`Open this URL in a browser. It works once, within ${login.validMs / 60_000} minutes.`);
      output.result({ ok: true, ...login }, login.url);
    });
}
