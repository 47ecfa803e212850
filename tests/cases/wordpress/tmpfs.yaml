# Broken on purpose: the uploads are in a tmpfs.
services:
  wordpress:
    volumes: [{type: tmpfs, target: /usr/share/wordpress/wp-content/uploads}]
