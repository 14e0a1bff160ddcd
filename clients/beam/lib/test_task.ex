defmodule Mix.Tasks.Engset.Test do
  @shortdoc "Runs the C test in simulated worlds"
  @moduledoc """
  Builds a program from `test/*.c` and the project's C code, and runs it in simulated worlds, one for each seed.

      mix engset.test --seeds 10000
      mix engset.test --replay 417

  The arguments are the options of `engset test`. `mix help compile.engset` describes the configuration.
  In an umbrella, the task runs for each application that has the compiler `:engset`.
  """
  use Mix.Task
  alias Engset.{Build, Command, Toolchain}

  @recursive true

  @impl true
  def run(args) do
    Mix.Project.get!()
    has_c_code? = :engset in (Mix.Project.config()[:compilers] || [])
    if has_c_code? or not Mix.Task.recursing?(), do: build_and_run(args), else: :noop
  end

  defp build_and_run(args) do
    program = Path.join(Build.directory(:test), "test")
    with {:error, _} <- Build.run(:test, program, []), do: exit({:shutdown, 1})

    args = ["test" | args] ++ [Path.relative_to_cwd(program)]
    status = Command.run(Toolchain.command(), args, [])
    if status != 0, do: exit({:shutdown, status})
    :ok
  end
end
