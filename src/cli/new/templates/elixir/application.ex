defmodule MyApp.Application do
  @moduledoc "Runs the C code as a separate node, and restarts it if it exits."
  use Application

  @impl true
  def start(_type, _args) do
    children = [
      {Engset.Node, otp_app: :my_app, registered: :counter, start_distribution: true}
    ]

    Supervisor.start_link(children, strategy: :one_for_one, name: MyApp.Supervisor)
  end

  @doc "The name of the C node."
  def node_name, do: Engset.Node.name(:my_app)
end
