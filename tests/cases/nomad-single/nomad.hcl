data_dir             = "/data"
log_level            = "WARN"
disable_update_check = true

server {
  enabled          = true
  bootstrap_expect = 1
}

consul {
  auto_advertise   = false
  server_auto_join = false
}
