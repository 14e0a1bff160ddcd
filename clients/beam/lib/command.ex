defmodule Engset.Command do
  @moduledoc false
  # Runs a program and prints its output. System.cmd/3 would pass on chunks that split a character.

  @doc "Returns the program's exit status."
  def run(program, args, env) do
    env = for {name, value} <- env, do: {String.to_charlist(name), String.to_charlist(value)}
    options = [:binary, :exit_status, :stderr_to_stdout, args: args, env: env]
    print_lines(Port.open({:spawn_executable, program}, options), "")
  end

  @doc "Replaces the bytes that are not UTF-8. A compiler quotes source lines, which may have any encoding."
  def printable(bytes) do
    for chunk <- String.chunk(bytes, :valid), into: "" do
      if String.valid?(chunk), do: chunk, else: "\uFFFD"
    end
  end

  defp print_lines(port, unfinished) do
    receive do
      {^port, {:data, bytes}} ->
        {rest, lines} = List.pop_at(String.split(unfinished <> bytes, "\n"), -1)
        Enum.each(lines, &IO.puts(printable(&1)))
        print_lines(port, rest)

      {^port, {:exit_status, status}} ->
        IO.write(printable(unfinished))
        status
    end
  end
end
