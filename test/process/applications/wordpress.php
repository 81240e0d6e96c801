<?php
// Fills an installed WordPress through its own functions, and prints what its queries find.
$_SERVER['HTTP_HOST'] = '127.0.0.1';
require $argv[1] . '/wp-load.php';
require ABSPATH . 'wp-admin/includes/upgrade.php';

switch_theme('plain');
$category = wp_create_category('Coffee');
for ($n = 1; $n <= 12; $n++) {
    wp_insert_post([
        'post_title' => "Post $n", 'post_content' => 'About coffee', 'post_status' => 'publish', 'post_author' => 1,
        'post_date' => sprintf('2024-%02d-15 10:00:00', $n), 'post_category' => [$category], 'tags_input' => ['beans', "tag $n"],
        'meta_input' => ['price' => $n * 1.5],
    ]);
}
wp_insert_post(['post_title' => 'Café Ünïcode 🍣', 'post_status' => 'publish']);
$draft = wp_insert_post(['post_title' => 'Draft', 'tags_input' => ['gone']]);
wp_update_post(['ID' => $draft, 'post_content' => 'Revised']);
wp_trash_post($draft);
wp_delete_post($draft, true);
wp_create_user('renee', 'a password', 'renee@example.org');
count_users();
set_transient('old', 'value', 1);
update_option('_transient_timeout_old', time() - 10);
delete_expired_transients(true);
wp_delete_auto_drafts();
wp_scheduled_delete();

$titles = fn($query) => wp_list_pluck((new WP_Query($query))->posts, 'post_title');
echo json_encode([
    'search' => $titles(['s' => 'cafe UNICODE']),
    'byPrice' => $titles([
        'meta_query' => [['key' => 'price', 'value' => [13, 17], 'compare' => 'BETWEEN', 'type' => 'DECIMAL(10,2)']],
        'meta_key' => 'price', 'orderby' => 'meta_value_num', 'order' => 'ASC',
    ]),
    'byDate' => $titles(['date_query' => [['year' => 2024, 'month' => 3, 'dayofweek' => 6, 'hour' => 10, 'minute' => 0]]]),
    'inCategory' => (new WP_Query(['cat' => $category, 'tag' => 'beans', 'posts_per_page' => 2]))->found_posts,
    'sameLogin' => wp_create_user('RENEE', 'a password', 'other@example.org')->get_error_code(),
    'expiredTransients' => (int) $wpdb->get_var("SELECT COUNT(*) FROM $wpdb->options WHERE option_name LIKE '\\_transient%\\_old'"),
    'schemaChanges' => dbDelta(wp_get_db_schema(), false),
]);
