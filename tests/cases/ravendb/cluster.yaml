# One RavenDB server. Its own runtimeconfig.json asks for a later patch of .NET than conda-forge has.
services:
  server:
    command: >
      dotnet exec --runtimeconfig /cluster/runtimeconfig.json ${RAVEN:?the folder with Raven.Server.dll}/Raven.Server.dll --non-interactive
      --ServerUrl=http://{ip}:8080 --Security.UnsecuredAccessAllowed=PublicNetwork --Setup.Mode=None --DataDir=/data --Logs.Path=/tmp/logs
      --Logs.NuGet.PackagesPath=/tmp/logging --Indexing.NuGetPackagesPath=/tmp/indexing
      --License.DisableAutoUpdate=true --License.DisableLicenseSupportCheck=true --Updates.BackgroundChecks.Disable=true
    environment: {DOTNET_CLI_TELEMETRY_OPTOUT: "1", DOTNET_LTTNG: "0", DOTNET_EnableDiagnostics: "0", DOTNET_TieredPGO: "0"}
x-faultrun:
  reads: ["${DOTNET_ENV:?the folder of the conda environment}", "${RAVEN}"]
  setup: python3 client.py {server} setup
  client: python3 client.py {server}
  clients: 2
  operations: 15
  workload: set
