defmodule MyApp.Counter do
  @moduledoc "The server of src/counter.c."

  @doc "Returns `{:ok, total}`, or `{:error, :out_of_range}`."
  def add(amount), do: GenServer.call(server(), {:add, amount})

  @doc "Returns `{:ok, total}`."
  def get, do: GenServer.call(server(), :get)

  @doc "Returns a greeting."
  def hello, do: GenServer.call(server(), :hello)

  defp server, do: {:counter, MyApp.Application.node_name()}
end
