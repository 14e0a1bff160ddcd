defmodule Engset.Bundle do
  @moduledoc false
  # The directory priv/engset, which has all that a machine without Engset needs to run an application's C code:
  #
  #     release/VERSION/     the C code, as a version of a release directory
  #     bin/, lib/           Engset's programs and libraries
  #     fallback/NAME/NAME   a system library that Engset's programs need
  #
  # The last two rows are symbolic links, which `mix release` replaces by copies. A fallback is used only if the
  # machine lacks that library, so that the system's security updates apply. Each therefore has its own directory.

  @programs ~w(bin/engset bin/engset-node bin/engset-node-guarded bin/engset-observe lib/engset/engset-types)
  @linked_directories ~w(bin lib fallback)

  def path(app_directory), do: Path.join(app_directory, "priv/engset")

  def versions(bundle), do: Path.join(bundle, "release")

  def command(bundle), do: Path.join(bundle, "bin/engset")

  @doc "Links the bundle to the Engset that is installed in these directories."
  def link(bundle, bindir, libdir) do
    links = engset_links(bindir, libdir)
    links = Map.merge(links, fallback_links(Map.values(Map.take(links, @programs)), libdir))

    if links != read_links(bundle) do
      Enum.each(@linked_directories, &File.rm_rf!(Path.join(bundle, &1)))

      for {name, target} <- links do
        File.mkdir_p!(Path.dirname(Path.join(bundle, name)))
        File.ln_s!(target, Path.join(bundle, name))
      end
    end

    :ok
  end

  @doc "Adds the library path for the bundle's programs to the variables in `env`."
  def environment(bundle, env) do
    {given, env} = Enum.split_with(env, fn {name, _} -> to_string(name) == "LD_LIBRARY_PATH" end)

    inherited =
      case given do
        [{_, value} | _] -> to_string(value || "")
        [] -> System.get_env("LD_LIBRARY_PATH", "")
      end

    directories = [Path.join(bundle, "lib") | String.split(inherited, ":", trim: true)]
    [{"LD_LIBRARY_PATH", Enum.join(add_fallbacks(directories, bundle), ":")} | env]
  end

  # A fallback may need further fallbacks.
  defp add_fallbacks(directories, bundle) do
    programs = @programs |> Enum.map(&Path.join(bundle, &1)) |> Enum.filter(&File.exists?/1)
    missing = for {name, nil} <- libraries(programs, directories), do: Path.join([bundle, "fallback", name])

    case missing -- directories do
      [] -> directories
      added -> add_fallbacks(directories ++ added, bundle)
    end
  end

  defp engset_links(bindir, libdir) do
    libraries = for name <- File.ls!(libdir), name =~ ~r/^libengset[-a-z]*\.so\.\d+$/, do: "lib/" <> name

    for name <- @programs ++ libraries,
        target = installed_path(name, bindir, libdir),
        File.exists?(target),
        into: %{},
        do: {name, target}
  end

  defp installed_path("bin/" <> name, bindir, _), do: Path.expand(name, bindir)
  defp installed_path("lib/" <> name, _, libdir), do: Path.expand(name, libdir)

  # The libraries of glibc work only with their own loader.
  defp fallback_links(programs, libdir) do
    directories = [libdir | String.split(System.get_env("LD_LIBRARY_PATH", ""), ":", trim: true)]

    for {name, path} <- libraries(programs, directories),
        path != nil,
        not (name =~ ~r/^lib(c|m|engset.*)\.so/),
        into: %{},
        do: {"fallback/#{name}/#{name}", Path.expand(path)}
  end

  defp read_links(bundle) do
    Map.new(Enum.flat_map(@linked_directories, &read_links(bundle, &1)))
  end

  defp read_links(bundle, name) do
    path = Path.join(bundle, name)

    case {File.read_link(path), File.ls(path)} do
      {{:ok, target}, _} -> [{name, target}]
      {_, {:ok, entries}} -> Enum.flat_map(entries, &read_links(bundle, Path.join(name, &1)))
      _ -> []
    end
  end

  # Returns the name and the path of each library that the programs need. The path is nil if the loader finds none.
  # With this variable the loader lists them, as for ldd(1), and does not run the program.
  defp libraries(programs, directories) do
    env = [{"LD_TRACE_LOADED_OBJECTS", "1"}, {"LD_LIBRARY_PATH", Enum.join(directories, ":")}]

    for program <- programs,
        {output, _} = System.cmd(program, [], env: env, stderr_to_stdout: true),
        [_, name | path] <- Regex.scan(~r/^\t(\S+) => (?:not found|(.+) \(0x\w+\))$/m, output),
        uniq: true,
        do: {name, List.first(path)}
  end
end
