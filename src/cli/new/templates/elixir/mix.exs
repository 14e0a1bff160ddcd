defmodule MyApp.MixProject do
  use Mix.Project

  def project do
    [
      app: :my_app,
      version: "0.1.0",
      elixir: "~> 1.14",
      compilers: Mix.compilers() ++ [:engset],
      # After the first build, `mix help compile.engset` describes the options for the C code.
      engset: [packages: [], guarded: true],
      deps: [{:engset_program, path: "engset_program"}]
    ]
  end

  def application do
    [mod: {MyApp.Application, []}, extra_applications: [:logger]]
  end
end
