<?php
$wgSitename = 'Notes';
$wgServer = 'http://wiki:8080';
$wgScriptPath = '';
$wgDBserver = 'db';
$wgDBname = 'app';
$wgDBuser = 'app';
$wgDBpassword = 'test-only';
$wgSecretKey = 'test-only';
$wgCacheDirectory = false;
$wgEnableEmail = false;
$wgPingback = false;
$wgGroupPermissions['*']['edit'] = false;
wfLoadSkin('Vector');
