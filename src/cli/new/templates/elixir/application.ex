defmodule MyApp.Application do
  @moduledoc "Runs the C code as a node of its own, and starts it again if it ends."
  use Application

  @impl true
  def start(_type, _args) do
    engset = System.find_executable("engset") || raise "the command engset is not in PATH"
    release = System.get_env("MY_APP_RELEASE", "build/release")
    args = ["run", release | OptionParser.split(System.get_env("MY_APP_ARGS", ""))]
    options = [program: engset, args: args, registered: :counter] ++ identity()
    :persistent_term.put(__MODULE__, :engset_program.node_name(options))
    Supervisor.start_link([{:engset_program, options}], strategy: :one_for_one, name: __MODULE__)
  end

  @doc "The name of the C node."
  def node_name, do: :persistent_term.get(__MODULE__)

  # `make run` gives the node a name that is easy to type. Otherwise it is private to this VM.
  defp identity do
    case System.get_env("MY_APP_NODE") do
      nil -> [id: :my_app, private: true]
      name -> [id: :my_app, name: String.to_atom(name)]
    end
  end
end
