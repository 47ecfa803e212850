x-faultrun:
  http:
    login: {page: "/index.php?title=Special:UserLogin", form: {wpName: Ann, wpPassword: only-for-tests}}
    data:
      - create: {page: "/index.php?title={marker}&action=edit", form: {wpTextbox1: "{marker} {value}"}}
        read: /index.php?title={marker}&action=raw
        update: {page: "/index.php?title={marker}&action=edit", form: {wpTextbox1: "{marker} {value}"}}
