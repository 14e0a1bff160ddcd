defmodule Calculator do
  @moduledoc "Counts in a C program, examples/cluster/erlang_node.c, which runs as a node of its own."

  @doc "Adds `n` to the counter, and returns its value."
  def add(n) do
    {:ok, total} = GenServer.call({:counter, node_name()}, {:add, n})
    total
  end

  def multiply(a, b), do: :erpc.call(node_name(), :calculator, :multiply, [a, b])

  @doc "The node of the C program."
  def node_name, do: :engset_program.node_name(:calculator)

  @doc false
  def options do
    program = System.get_env("ENGSET_PROGRAM") || Application.app_dir(:calculator, "priv/erlang_node")
    [id: :calculator, program: program, private: true, registered: :counter]
  end
end

defmodule Calculator.Application do
  @moduledoc false
  use Application

  def start(_type, _args) do
    children = [{:engset_program, Calculator.options()}]
    Supervisor.start_link(children, strategy: :one_for_one, name: Calculator.Supervisor)
  end
end
