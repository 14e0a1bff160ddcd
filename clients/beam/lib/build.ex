defmodule Engset.Build do
  @moduledoc false
  # Compiles and links a target of Engset.Toolchain, and skips the steps whose results are up to date.
  #
  # The manifest has a record for each step: its command, its messages, and the digests of its inputs and its output.
  # Modification times would miss an edit within the second of the last build.
  alias Engset.{Command, Diagnostics, Toolchain}

  @format 1

  def directory(kind), do: Path.join([Mix.Project.app_path(), "engset", to_string(kind)])

  def manifest(kind), do: Path.join(Mix.Project.manifest_path(), "compile.engset_#{kind}")

  @doc "Builds the file `output`, and prints the compiler's messages. `args` are those of `mix compile`."
  def run(kind, output, args) do
    target = Toolchain.target(kind)
    previous = if "--force" in args, do: %{}, else: read_manifest(kind)
    Enum.each([directory(kind), Path.dirname(output)], &File.mkdir_p!/1)

    steps = Enum.map(target.sources, &compile_step(target, &1, directory(kind)))
    {fresh, stale} = split_fresh(steps, previous, target.headers)
    announce(length(stale))
    objects = fresh ++ execute_all(stale)

    linked = if Enum.all?(objects, & &1.ok?), do: link(target, steps, output, previous), else: []
    records = objects ++ linked
    write_manifest(kind, records)
    report(records, args)
  end

  @doc "Returns the diagnostics of the last build."
  def diagnostics(kind),
    do: Enum.flat_map(Map.values(read_manifest(kind)), &Diagnostics.parse(&1.messages, &1.ok?))

  defp announce(0), do: :ok
  defp announce(1), do: Mix.shell().info("Compiling 1 file (.c)")
  defp announce(count), do: Mix.shell().info("Compiling #{count} files (.c)")

  defp compile_step(target, source, directory) do
    name = Path.join(directory, "#{Path.basename(source, ".c")}-#{Base.encode16(:erlang.md5(source))}")

    command =
      target.compile ++ ["-MD", "-MT", "object", "-MF", name <> ".d", "-c", source, "-o", name <> ".o"]

    %{
      output: name <> ".o",
      command: command,
      identity: target.identity,
      inputs: [source],
      depfile: name <> ".d"
    }
  end

  defp link(target, compile_steps, output, previous) do
    objects = Enum.map(compile_steps, & &1.output)
    command = target.link ++ ["-o", output] ++ objects ++ target.libraries
    step = %{output: output, command: command, identity: target.identity, inputs: objects, depfile: nil}
    {fresh, stale} = split_fresh([step], previous, [])
    fresh ++ execute_all(stale)
  end

  # Returns the records that are up to date, and the other steps with the digests from before they run. So a file that
  # is edited during the build is compiled again by the next one.
  defp split_fresh(steps, previous, headers) do
    recorded =
      for step <- steps, %{digests: digests} <- [previous[step.output]], {path, _} <- digests, do: path

    now = Map.new(Enum.uniq(headers ++ recorded ++ Enum.flat_map(steps, & &1.inputs)), &{&1, digest(&1)})
    {fresh, stale} = Enum.split_with(steps, &fresh?(previous[&1.output], &1, now))
    {Enum.map(fresh, &previous[&1.output]), Enum.map(stale, &{&1, now})}
  end

  defp fresh?(%{ok?: true, step: step, digests: digests}, step, now),
    do: Map.take(now, Map.keys(digests)) == digests

  defp fresh?(_, _, _), do: false

  defp execute_all(stale) do
    for {:ok, record} <- Task.async_stream(stale, &execute/1, timeout: :infinity), do: record
  end

  defp execute({%{command: [program | args]} = step, before}) do
    # Diagnostics are recognised by their English words.
    {messages, status} = System.cmd(program, args, stderr_to_stdout: true, env: [{"LC_ALL", "C"}])
    inputs = if status == 0 and step.depfile, do: read_depfile(step.depfile), else: step.inputs
    digests = Map.new(inputs, fn path -> {path, Map.get_lazy(before, path, fn -> digest(path) end)} end)

    %{
      step: step,
      ok?: status == 0,
      new?: true,
      messages: Command.printable(messages),
      digests: Map.put(digests, step.output, digest(step.output))
    }
  end

  # The file is a Makefile rule: "object: a.c my\ header.h \".
  defp read_depfile(path) do
    "object:" <> list = String.replace(File.read!(path), "\\\n", " ")

    for [word] <- Regex.scan(~r/(?:\\.|[^ \t\n\\])+/, list) do
      word |> String.replace(~r/\\([ #])/, "\\1") |> String.replace("$$", "$")
    end
  end

  defp digest(path) do
    case File.read(path) do
      {:ok, bytes} -> :erlang.md5(bytes)
      {:error, _} -> nil
    end
  end

  defp report(records, args) do
    for record <- records, record.messages != "", record.new? or "--no-all-warnings" not in args do
      Mix.shell().error(String.trim_trailing(record.messages))
    end

    diagnostics = records |> Enum.flat_map(&Diagnostics.parse(&1.messages, &1.ok?)) |> Enum.uniq()

    cond do
      not Enum.all?(records, & &1.ok?) ->
        Mix.shell().error("Compilation of the C code failed")
        {:error, diagnostics}

      diagnostics != [] and "--warnings-as-errors" in args ->
        Mix.shell().error("Compilation failed due to warnings in the C code while using --warnings-as-errors")
        {:error, diagnostics}

      Enum.any?(records, & &1.new?) ->
        {:ok, diagnostics}

      true ->
        {:noop, diagnostics}
    end
  end

  defp read_manifest(kind) do
    {@format, records} = :erlang.binary_to_term(File.read!(manifest(kind)))
    records
  rescue
    _ in [File.Error, ArgumentError, MatchError] -> %{}
  end

  # Mix regards a newer manifest as a change, and then recompiles what depends on the project.
  defp write_manifest(kind, records) do
    if Enum.any?(records, & &1.new?) do
      File.mkdir_p!(Path.dirname(manifest(kind)))
      records = Map.new(records, &{&1.step.output, %{&1 | new?: false}})
      File.write!(manifest(kind), :erlang.term_to_binary({@format, records}))
    end
  end
end
