<?php
define('DB_HOST', 'db');
define('DB_NAME', 'app');
define('DB_USER', 'app');
define('DB_PASSWORD', 'test-only');
define('WP_CONTENT_DIR', '/usr/share/wordpress/wp-content');
define('WP_DEFAULT_THEME', 'twentytwentyone');
define('WP_HTTP_BLOCK_EXTERNAL', true);
define('AUTOMATIC_UPDATER_DISABLED', true);
define('DISABLE_WP_CRON', true);
