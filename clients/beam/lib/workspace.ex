defmodule Engset.Workspace do
  @moduledoc false
  # The private temporary directory of an Engset.Node.
  #
  # A node records its upgrades beside its versions, and priv may be read-only. So the node runs a copy. Since each
  # start of the application makes a new copy, an earlier upgrade never hides the code of a new build or deployment.
  # If no directory is writable, the node runs from priv, and cannot be upgraded.
  use Agent

  # Prints the name of a new directory, or an empty line. Removes the directory when its input closes, and thus also
  # when the VM halts or is killed. The lock keeps systemd-tmpfiles from removing old files.
  @keeper ~S"""
  trap '' HUP INT PIPE TERM
  exec 2>/dev/null
  for parent in "${TMPDIR:-/tmp}" /tmp /dev/shm; do
      directory=$(mktemp -d "$parent/engset-XXXXXXXX") && break
  done
  [ -n "$directory" ] && exec 9<"$directory" && flock --shared 9
  printf '%s\n' "$directory"
  read -r _
  [ -z "$directory" ] || rm -rf -- "$directory"
  """

  @doc "`built` is the release directory in priv."
  def start_link({app, built}), do: Agent.start_link(fn -> open(built) end, name: agent(app))

  @doc "Returns the release directory for `engset run`."
  def versions(app), do: get(app).versions

  @doc "Returns whether priv has changed since it was copied."
  def stale?(app) do
    %{built: built, checksums: checksums} = get(app)
    checksums(built) != checksums
  end

  @doc "Copies a version's directory, unless the node has that version already."
  def add_version!(app, source) do
    version = Path.basename(source)
    target = Path.join(versions(app), version)

    cond do
      checksum(source) == nil ->
        raise "#{source} has no C code: give the directory of a Mix release, and its application's version"

      checksum(target) == nil ->
        with_path(app, fn partial ->
          File.cp_r!(source, partial)
          File.rename!(partial, target)
        end)

      checksum(target) != checksum(source) ->
        raise "the node has version #{version} with other code: change the version in mix.exs, and build again"

      true ->
        :ok
    end
  end

  @doc "Calls `fun` with the path of a file that contains `secret`, and that only this user can read."
  def with_secret_file(app, secret, fun) do
    with_path(app, fn path ->
      File.write!(path, secret)
      File.chmod!(path, 0o400)
      fun.(path)
    end)
  end

  defp with_path(app, fun) do
    directory = get(app).directory || raise "no temporary directory is writable: set TMPDIR, and start again"
    path = Path.join(directory, "#{System.unique_integer([:positive])}")

    try do
      fun.(path)
    after
      File.rm_rf(path)
    end
  end

  defp open(built) do
    directory = make_directory()
    versions = if directory, do: Path.join(directory, "release"), else: built
    if directory, do: File.cp_r!(built, versions)
    %{built: built, directory: directory, versions: versions, checksums: checksums(versions)}
  end

  defp make_directory do
    port = Port.open({:spawn_executable, "/bin/sh"}, [:binary, line: 4096, args: ["-c", @keeper]])
    monitor = Port.monitor(port)

    receive do
      {^port, {:data, {:eol, line}}} ->
        Port.demonitor(monitor, [:flush])
        if line != "", do: Path.expand(line)

      {:DOWN, ^monitor, :port, _, reason} ->
        exit({:no_temporary_directory, reason})
    end
  end

  defp checksums(versions), do: Map.new(File.ls!(versions), &{&1, checksum(Path.join(versions, &1))})

  defp checksum(version) do
    case File.read(Path.join(version, "SHA256SUMS")) do
      {:ok, text} -> text
      {:error, _} -> nil
    end
  end

  defp get(app) do
    Agent.get(Process.whereis(agent(app)) || raise("the Engset.Node of #{inspect(app)} is not running"), & &1)
  end

  defp agent(app), do: Module.concat(__MODULE__, app)
end
