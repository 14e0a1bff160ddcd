defmodule Engset.Diagnostics do
  @moduledoc false
  # Turns the messages of gcc, clang and the linker into Mix diagnostics.

  @doc "Returns the diagnostics of one command. If it has failed, at least one of them is an error."
  def parse(messages, ok?) do
    diagnostics =
      messages
      |> String.split("\n")
      |> Enum.flat_map(&parse_line/1)
      |> group_notes()
      |> Enum.map(&locate/1)

    if ok? or Enum.any?(diagnostics, &(&1.severity == :error)) do
      diagnostics
    else
      diagnostics ++ [error("the C compiler has failed\n#{messages}")]
    end
  end

  @doc "Returns an error that belongs to no source line."
  def error(message), do: diagnostic(:error, Mix.Project.project_file(), 0, String.trim(message))

  defp parse_line(line) do
    compiler = Regex.run(~r/^(\S.*?):(\d+):(?:(\d+):)? (?:fatal )?(error|warning|note): (.*)/, line)
    linker = Regex.run(~r/^(?:\S*ld(?:\.\w+)?: )?(\S.*?):(\d+):(?:\(.*?\):)? (undefined reference .*)/, line)

    case {compiler, linker} do
      {[_, file, row, column, kind, text], _} -> [{kind, file, position(row, column), text}]
      {_, [_, file, row, text]} -> [{"error", file, position(row, ""), text}]
      _ -> []
    end
  end

  defp position(row, ""), do: String.to_integer(row)
  defp position(row, column), do: {String.to_integer(row), String.to_integer(column)}

  # Returns a list for each error or warning: the entry itself, and then its notes.
  defp group_notes([]), do: []
  defp group_notes([{"note", _, _, _} | rest]), do: group_notes(rest)

  defp group_notes([entry | rest]) do
    {notes, rest} = Enum.split_while(rest, &(elem(&1, 0) == "note"))
    [[entry | notes] | group_notes(rest)]
  end

  # gcc reports a mistake in a macro's argument at the macro's definition. A note has the line in the project.
  defp locate([{kind, _, _, text} = entry | _] = entries) do
    {_, file, position, _} = Enum.find(entries, entry, &in_project?(elem(&1, 1)))
    diagnostic(if(kind == "error", do: :error, else: :warning), Path.expand(file), position, text)
  end

  defp in_project?(file), do: String.starts_with?(Path.expand(file), File.cwd!() <> "/")

  # struct/2 skips :source in the Elixir versions that lack it.
  defp diagnostic(severity, file, position, message) do
    fields = [severity: severity, file: file, source: file, position: position, message: message]
    struct(Mix.Task.Compiler.Diagnostic, [compiler_name: "Engset"] ++ fields)
  end
end
