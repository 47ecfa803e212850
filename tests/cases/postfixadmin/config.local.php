<?php
$CONF['configured'] = true;
// The domains of a test are not in the DNS.
$CONF['emailcheck_resolve_domain'] = 'NO';
