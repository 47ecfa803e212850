<?php
$dbtype = getenv('POSTFIXADMIN_DB_TYPE');
$dbserver = getenv('POSTFIXADMIN_DB_HOST');
$dbname = getenv('POSTFIXADMIN_DB_NAME');
$dbuser = getenv('POSTFIXADMIN_DB_USER');
$dbpass = getenv('POSTFIXADMIN_DB_PASSWORD');
