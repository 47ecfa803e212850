disable_update_check = true
log_level            = "INFO"
consul {
  auto_advertise   = false
  server_auto_join = false
  client_auto_join = false
}
server {
  retry_join = ["nomad-1", "nomad-2", "nomad-3"]
  retry_interval = "1s"
}
