/**
 * Installs Debian's WordPress through its web installer, and uses the site, the administration pages and the
 * REST API.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { type Deployment, duringSwitchover, php, scriptPath, servePhp } from './harness.ts';

const adminPages = [
  'index.php',
  'edit.php?s=coffee&orderby=title',
  'edit.php?post_type=page',
  'edit-comments.php',
  'edit-tags.php?taxonomy=category',
  'upload.php?mode=list',
  'users.php?s=admin',
  'post-new.php',
  'export.php?download=true&content=all',
  'site-health.php?tab=debug',
];

export async function useWordPress(deployment: Deployment): Promise<void> {
  const { port, user, password, database, directory } = deployment;
  const [root, log] = [join(directory, 'wordpress'), join(directory, 'debug.log')];
  // Debian's wp-config.php reads /etc, so the test has its own copy of the top-level scripts.
  execFileSync('cp', ['-rL', '/usr/share/wordpress', root], { stdio: 'ignore' });
  const settings = {
    DB_HOST: `127.0.0.1:${port}`,
    DB_USER: user,
    DB_PASSWORD: password,
    DB_NAME: database,
    DB_CHARSET: 'utf8mb4',
    WP_DEBUG: true,
    WP_DEBUG_DISPLAY: false,
    WP_DEBUG_LOG: log,
    DISABLE_WP_CRON: true,
  };
  const defines = Object.entries(settings).map(
    ([name, value]) => `define('${name}', ${JSON.stringify(value)});`,
  );
  writeFileSync(
    join(root, 'wp-config.php'),
    `<?php ${defines.join('\n')} $table_prefix = 'wp_'; require ABSPATH . 'wp-settings.php';`,
  );
  mkdirSync(join(root, 'wp-content/mu-plugins'), { recursive: true });
  writeFileSync(
    join(root, 'wp-content/mu-plugins/offline.php'),
    "<?php add_filter('pre_http_request', fn() => new WP_Error('offline', 'offline')); add_filter('pre_wp_mail', '__return_true');",
  );
  mkdirSync(join(root, 'wp-content/themes/plain'), { recursive: true });
  writeFileSync(join(root, 'wp-content/themes/plain/style.css'), '/* Theme Name: Plain */');
  writeFileSync(
    join(root, 'wp-content/themes/plain/index.php'),
    '<?php while (have_posts()) { the_post(); the_title(); the_tags(); previous_post_link(); wp_list_comments([], get_comments()); } get_calendar(); wp_get_archives();',
  );
  writeFileSync(log, '');
  const { request } = await servePhp(root);

  const account = {
    user_name: 'admin',
    admin_password: password,
    admin_password2: password,
    admin_email: 'admin@example.org',
  };
  expect(await request('/wp-admin/install.php?step=2', { weblog_title: 'Blog', ...account })).toContain(
    'Success!',
  );
  expect(JSON.parse(await php([scriptPath('wordpress.php'), root]))).toEqual({
    search: ['Café Ünïcode 🍣'],
    byPrice: ['Post 9', 'Post 10', 'Post 11'],
    byDate: ['Post 3'],
    inCategory: 12,
    sameLogin: 'existing_user_login',
    expiredTransients: 0,
    schemaChanges: [],
  });
  await request('/wp-login.php', { log: 'ADMIN', pwd: password });
  const comments = await duringSwitchover(deployment, async round => {
    await request('/wp-comments-post.php', { comment_post_ID: '1', comment: `Comment number ${round}` });
  });
  expect((await request('/?p=1')).match(/Comment number/g)).toHaveLength(comments);
  expect(await request('/?s=CAFE')).toContain('Café Ünïcode 🍣');
  expect(JSON.parse(await request('/?rest_route=/wp/v2/posts&per_page=5&page=3'))).toHaveLength(4);
  for (const page of adminPages) expect(await request(`/wp-admin/${page}`), page).toContain('WordPress');
  expect(readFileSync(log, 'utf8').match(/.*(database error|Fatal error).*/g)).toBeNull();
}
