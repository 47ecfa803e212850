# A small ASP.NET Core server.
services:
  app:
    command: dotnet /app/server.dll --urls http://0.0.0.0:8000
    environment: {DOTNET_CLI_TELEMETRY_OPTOUT: "1", DOTNET_SYSTEM_GLOBALIZATION_INVARIANT: "1", DOTNET_LTTNG: "0"}
    working_dir: /app
x-faultrun:
  reads: ["${DOTNET_ENV:?the folder of the conda environment}"]
  prepare:
    app: sh /cluster/compile.sh
  client: python3 client.py {server}
  workload: set
  consistency: linearizable
