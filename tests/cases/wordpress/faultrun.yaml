x-faultrun:
  http:
    setup:
      - post: /wp-admin/install.php?step=2
        form: {user_name: ann, admin_email: ann@example.com, admin_password: test-only, admin_password2: test-only}
    login: {page: /wp-login.php, form: {log: ann, pwd: test-only}}
    data:
      - create: {page: "/wp-admin/edit-tags.php?taxonomy=post_tag", form: {tag-name: "{marker}"}}
        read: /?rest_route=/wp/v2/tags&slug={marker}
      - create:
          page: /wp-admin/media-new.php
          form: {html-upload: Upload}
          files: {async-upload: {name: "{marker}.txt", content: "{marker}"}}
        read: /wp-content/uploads/2020/01/{marker}.txt
