defmodule Engset.Node do
  @moduledoc """
  Runs the C code that `mix compile.engset` has built for an application, as a private node of this VM.

      children = [{Engset.Node, otp_app: :my_app, registered: :counter, start_distribution: true}]

  This is a supervisor, which restarts the node after a crash. An application has at most one.

  ## Options

    * `:otp_app` - the application whose C code runs. Required.
    * `:args` - further arguments for `engset run`, such as `["--set", "my_app.limit=10"]`.
    * `:max_restarts`, `:max_seconds` - as for `Supervisor`.
    * `:registered`, `:start_distribution`, `:env`, `:start_timeout`, `:shutdown` - as for `:engset_program`.
  """
  use Supervisor
  alias Engset.{Bundle, Command, Workspace}

  @supervisor_options [:max_restarts, :max_seconds]
  @program_options [:args, :registered, :start_distribution, :env, :start_timeout, :shutdown]

  @doc false
  def child_spec(options) do
    %{id: {__MODULE__, options[:otp_app]}, start: {__MODULE__, :start_link, [options]}, type: :supervisor}
  end

  @doc "Returns when the node runs, and its process `:registered` exists."
  @spec start_link(keyword) :: Supervisor.on_start()
  def start_link(options) do
    options = Keyword.validate!(options, [:otp_app] ++ @supervisor_options ++ @program_options)
    Supervisor.start_link(__MODULE__, options, name: supervisor(Keyword.fetch!(options, :otp_app)))
  end

  @doc "Returns the node's name, as in `GenServer.call({:counter, Engset.Node.name(:my_app)}, :get)`."
  @spec name(atom) :: node
  def name(app) when is_atom(app), do: :engset_program.node_name(app)

  @doc "Returns the node's OS pid, which `engset top` and `engset observe` accept."
  @spec os_pid(atom) :: pos_integer
  def os_pid(app), do: List.to_integer(:erpc.call(name(app), :os, :getpid, []))

  @doc """
  Runs a subcommand of `engset` on the node, such as `["status"]` or `["rollback", "0.2.0"]`.

  Supplies the node's name and cookie, and prints the output. Raises if the subcommand fails.
  """
  @spec command!(atom, [String.t(), ...]) :: :ok
  def command!(app, [subcommand | args]) do
    node = name(app)
    bundle = bundle(app)

    status =
      Workspace.with_secret_file(app, Atom.to_string(:erlang.get_cookie(node)), fn cookie_file ->
        args = [subcommand, Atom.to_string(node), "--cookie-file", cookie_file | args]
        Command.run(Bundle.command(bundle), args, Bundle.environment(bundle, []))
      end)

    if status != 0, do: raise("engset #{subcommand} has failed with status #{status}")
    :ok
  end

  @doc """
  Upgrades the running C code to `version` of the application, from the Mix release in the directory `release`.

  `args` are options of `engset upgrade`, such as `["--dry-run"]`. Raises if the node rejects the upgrade.
  Once promoted, the version survives a crash of the node. It lasts until this supervisor exits.
  """
  @spec upgrade!(atom, String.t(), Path.t(), [String.t()]) :: :ok
  def upgrade!(app, version, release, args \\ []) do
    bundle = Bundle.path(Path.join([release, "lib", "#{app}-#{version}"]))
    Workspace.add_version!(app, Path.join(Bundle.versions(bundle), version))
    command!(app, ["upgrade", version | args])
  end

  @doc false
  # Restarts the node if it runs in this VM, and the C code in priv has changed or has failed to start.
  @spec reload(atom) :: :ok | :noop | {:error, term}
  def reload(app) do
    supervisor = Process.whereis(supervisor(app))

    if supervisor && (Workspace.stale?(app) or failed?(supervisor)) do
      with :ok <- Supervisor.terminate_child(supervisor, :program),
           :ok <- Supervisor.terminate_child(supervisor, Workspace),
           {:ok, _} <- Supervisor.restart_child(supervisor, Workspace),
           {:ok, _} <- Supervisor.restart_child(supervisor, :program),
           do: :ok
    else
      :noop
    end
  end

  @impl true
  def init(options) do
    app = options[:otp_app]

    children = [
      {Workspace, {app, Bundle.versions(bundle(app))}},
      %{
        :engset_program.child_spec(options ++ [id: :program])
        | start: {__MODULE__, :start_program, [options]}
      }
    ]

    Supervisor.init(children, [strategy: :rest_for_one] ++ Keyword.take(options, @supervisor_options))
  end

  @doc false
  def start_program(options) do
    app = options[:otp_app]
    bundle = bundle(app)

    # The modules come from the same directory as the program that would check their owners and modes.
    args = ["run", Workspace.versions(app), "--insecure-files" | Keyword.get(options, :args, [])]
    env = Bundle.environment(bundle, Keyword.get(options, :env, []))

    options
    |> Keyword.take(@program_options)
    |> Keyword.merge(id: app, private: true, program: Bundle.command(bundle), args: args, env: env)
    |> :engset_program.start_link()
  end

  defp failed?(supervisor), do: List.keymember?(Supervisor.which_children(supervisor), :undefined, 1)

  defp supervisor(app), do: Module.concat(__MODULE__, app)

  defp bundle(app) do
    bundle = Bundle.path(Application.app_dir(app))

    if not File.exists?(Bundle.command(bundle)) do
      raise "#{Bundle.command(bundle)} is missing: add :engset to the :compilers in mix.exs, and run mix compile"
    end

    bundle
  end
end
