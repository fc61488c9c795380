<?php
foreach (['DB_HOST', 'DB_NAME', 'DB_USER', 'DB_PASSWORD'] as $name) define($name, getenv("WORDPRESS_$name"));
define('WP_CONTENT_DIR', '/var/www/wp-content');
// The test makes no lookup of public names.
define('WP_HTTP_BLOCK_EXTERNAL', true);
define('DISABLE_WP_CRON', true);
